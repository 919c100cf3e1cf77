#include "extensions/migrate/importer/originals.h"

#include <fmt/core.h>

#include <filesystem>
#include <fstream>
#include <set>

#include "base/oci/name.h"
#include "base/size_text.h"
#include "extensions/migrate/importer/import.h"
#include "store/blob/disk/blob_paths.h"

namespace hansa::importer {
namespace {

namespace fs = std::filesystem;

bool matches_digest(const fs::path& path, const oci::Digest& digest) {
  std::ifstream stream(path, std::ios::binary);
  if (!stream.is_open()) return false;
  oci::Hasher hasher(digest.algorithm());
  std::string piece(MiB, '\0');
  while (stream.read(piece.data(), static_cast<std::streamsize>(piece.size())) || stream.gcount() > 0) {
    hasher.update(as_bytes(std::string_view(piece).substr(0, static_cast<std::size_t>(stream.gcount()))));
  }
  return hasher.digest() == digest;
}

class Remover {
 public:
  Remover(const std::string& root, const std::string& data_directory) : root_(root), own_(data_directory) {}
  void remove(const fs::path& layout);
  OriginalsRemoved& out() { return out_; }

 private:
  bool registry_has(const fs::path& original, const oci::Digest& digest) {
    const fs::path own = own_.file(digest);
    std::error_code ignored;
    if (verified_.contains(digest) || fs::equivalent(own, original, ignored)) return true;
    return matches_digest(own, digest) && verified_.insert(digest).second;
  }
  // Returns the number of files that were kept.
  std::size_t remove_blobs(const fs::path& directory, const std::string& algorithm);

  const fs::path root_;
  const blob::disk::BlobPaths own_;
  std::set<oci::Digest> verified_;  // Registry files that have passed verification.
  OriginalsRemoved out_;
};

std::size_t Remover::remove_blobs(const fs::path& directory, const std::string& algorithm) {
  std::error_code ignored;
  std::vector<fs::path> files;
  for (fs::directory_iterator entry(directory, ignored), end; entry != end; entry.increment(ignored)) {
    files.push_back(entry->path());
  }
  std::size_t kept = 0;
  for (const auto& file : files) {
    const auto digest = oci::Digest::parse(algorithm + ":" + file.filename().string());
    const bool removed = digest && registry_has(file, *digest) && fs::remove(file, ignored);
    ++(removed ? out_.files : kept);
  }
  return kept;
}

void Remover::remove(const fs::path& layout) {
  std::error_code ignored;
  if (!fs::is_regular_file(layout / "oci-layout", ignored)) return;  // Already removed.
  if (changed_since_import(root_.string(), layout.string())) {
    out_.kept.push_back(
        (layout / "index.json").string() +
        ": modified after the import, so it may list images that the registry lacks; import them first: hansa import " +
        root_.string() + " CONFIG");
    return;
  }
  std::size_t kept = 0;
  for (const auto algorithm : blob::disk::all_algorithms) {
    const std::string name(oci::to_string(algorithm));
    kept += remove_blobs(layout / "blobs" / name, name);
    fs::remove(layout / "blobs" / name, ignored);  // fs::remove() deletes a directory only if it is empty.
  }
  if (kept > 0) {
    out_.kept.push_back(
        fmt::format("{}: {} that the registry does not have (deleted, unreferenced, or missing or corrupt "
                    "there); run `hansa scrub` first and keep the files that it reports",
                    (layout / "blobs").string(), format_count(kept, "file", "files")));
    return;
  }
  for (const char* name : {"blobs", ".uploads", ".sync", "index.json", "oci-layout"})
    fs::remove(layout / name, ignored);
  ++out_.layouts;
  const fs::path uploads = layout / ".uploads";
  if (fs::exists(uploads, ignored)) out_.kept.push_back(uploads.string() + ": unfinished uploads of another registry");
  for (fs::path directory = layout; directory != root_ && fs::remove(directory, ignored);)
    directory = directory.parent_path();
}

}  // namespace

Result<OriginalsRemoved> remove_originals(io::Disk& disk, const std::string& root, const std::string& data_directory) {
  const std::string path = root + "/" + std::string(import_marker);
  std::ifstream marker(path);
  if (!marker.is_open()) {
    return make_error(ErrorCode::not_found, Subject::file, path + ": no such file, so nothing was imported here");
  }
  HANSA_TRY(const auto lock, disk.lock(data_directory));
  Remover remover(root, data_directory);
  std::string line;
  std::getline(marker, line);  // Skip the heading.
  bool names_any = false;
  while (std::getline(marker, line) && line.starts_with(complete_layout_prefix)) {
    names_any = true;
    const auto name = oci::RepositoryName::parse(line.substr(complete_layout_prefix.size()));
    if (name) remover.remove(fs::path(root) / name->text());
  }
  if (!names_any) {
    return make_error(
        ErrorCode::unsupported, Subject::file,
        path + " lists no completely imported layout, so nothing was removed; see that file for the problems");
  }
  return std::move(remover.out());
}

}  // namespace hansa::importer
