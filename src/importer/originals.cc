#include "importer/originals.h"

#include <filesystem>
#include <fstream>
#include <set>

#include "blob/disk/blob_paths.h"
#include "oci/name.h"
#include "importer/import.h"

namespace hansa::server {
namespace {

namespace fs = std::filesystem;

bool is_sound(const fs::path& path, const oci::Digest& digest) {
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
  explicit Remover(const std::string& root) : root_(root), own_(root) {}
  void remove(const fs::path& layout);
  OriginalsRemoved& out() { return out_; }

 private:
  bool is_held(const fs::path& original, const oci::Digest& digest) {
    const fs::path own = own_.file(digest);
    std::error_code ignored;
    if (sound_.contains(digest) || fs::equivalent(own, original, ignored)) return true;
    return is_sound(own, digest) && sound_.insert(digest).second;
  }
  // How many files stay.
  std::size_t remove_blobs(const fs::path& directory, const std::string& algorithm);

  const fs::path root_;
  const blob::disk::Layout own_;
  std::set<oci::Digest> sound_;  // files of the registry that were hashed
  OriginalsRemoved out_;
};

std::size_t Remover::remove_blobs(const fs::path& directory, const std::string& algorithm) {
  std::error_code ignored;
  std::vector<fs::path> files;
  for (fs::directory_iterator entry(directory, ignored), end; entry != end; entry.increment(ignored)) {
    files.push_back(entry->path());
  }
  std::size_t left = 0;
  for (const auto& file : files) {
    const auto digest = oci::Digest::parse(algorithm + ":" + file.filename().string());
    const bool removed = digest && is_held(file, *digest) && fs::remove(file, ignored);
    ++(removed ? out_.files : left);
  }
  return left;
}

void Remover::remove(const fs::path& layout) {
  std::error_code ignored;
  if (!fs::is_regular_file(layout / "oci-layout", ignored)) return;  // it went before
  if (changed_since_import(root_.string(), layout.string())) {
    out_.left.push_back((layout / "index.json").string() +
                        ": written after it was taken in, so there are images that are not here; take them in first: "
                        "hansa import " +
                        root_.string() + " CONFIG");
    return;
  }
  std::size_t left = 0;
  for (const auto algorithm : blob::disk::all_algorithms) {
    const std::string name(oci::to_string(algorithm));
    left += remove_blobs(layout / "blobs" / name, name);
    fs::remove(layout / "blobs" / name, ignored);  // this and what follows: if it is empty
  }
  if (left > 0) {
    out_.left.push_back((layout / "blobs").string() + ": " + std::to_string(left) +
                        " files that the registry does not hold: deleted there since, of no image, or missing or "
                        "damaged in the registry; run `hansa scrub` first, and keep those that it names");
    return;
  }
  for (const char* name : {"blobs", ".uploads", "index.json", "oci-layout"}) fs::remove(layout / name, ignored);
  ++out_.layouts;
  const fs::path uploads = layout / ".uploads";
  if (fs::exists(uploads, ignored)) out_.left.push_back(uploads.string() + ": unfinished uploads of another registry");
  for (fs::path directory = layout; directory != root_ && fs::remove(directory, ignored);) directory = directory.parent_path();
}

}  // namespace

Result<OriginalsRemoved> remove_originals(io::Disk& disk, const std::string& root) {
  const std::string path = root + "/" + std::string(import_marker);
  std::ifstream marker(path);
  if (!marker.is_open()) {
    return make_error(ErrorCode::not_found, Subject::file, path + ": there is none, so nothing here was taken in");
  }
  HANSA_TRY(const auto lock, disk.lock(root));
  Remover remover(root);
  std::string line;
  std::getline(marker, line);  // says what it is
  bool names_any = false;
  while (std::getline(marker, line) && line.starts_with(taken_whole)) {
    names_any = true;
    const auto name = oci::RepositoryName::parse(line.substr(taken_whole.size()));
    if (name) remover.remove(fs::path(root) / name->text());
  }
  if (!names_any) {
    return make_error(
        ErrorCode::unsupported, Subject::file,
        path + " names no layout that was taken in whole, so nothing is removed; it says what was not taken");
  }
  return std::move(remover.out());
}

}  // namespace hansa::server
