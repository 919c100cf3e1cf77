#include "extensions/migrate/importer/survey.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <string_view>
#include <utility>

#include "base/io/wait.h"
#include "base/tar/reader.h"
#include "extensions/migrate/importer/distribution.h"

namespace hansa::importer {
namespace {

namespace fs = std::filesystem;

bool is_layout(const fs::path& directory) {
  std::error_code ignored;
  return fs::is_regular_file(directory / "oci-layout", ignored) &&
         fs::is_regular_file(directory / "index.json", ignored);
}

void report_unreadable(const fs::path& directory, const std::error_code& error, ImportReport& report) {
  report.problems.push_back(directory.string() + ": cannot be read: " + error.message());
  if (report.inaccessible.empty()) report.inaccessible = report.problems.back();
  ++report.transient_problems;
}

// Returns true for a directory blobs/<algorithm> that is not in the name of a nested repository. The one at the top
// of a data directory has subdirectories, but only blobs in them.
bool has_only_blobs(const fs::path& source, const fs::path& directory) {
  const fs::path parent = directory.parent_path();
  if (parent.filename() != "blobs" || !oci::parse_algorithm(directory.filename().string())) return false;
  if (parent == source / "blobs") return !is_layout(directory);
  std::error_code error;
  std::error_code ignored;
  for (fs::directory_iterator entry(directory, error), end; !error && entry != end; entry.increment(error)) {
    if (entry->is_directory(ignored)) return false;
  }
  return true;
}

// zot keeps unfinished uploads and copies in these directories.
bool is_zot_staging(const fs::path& path) {
  return std::ranges::any_of(path, [](const fs::path& part) { return part == ".uploads" || part == ".sync"; });
}

std::string directory_part(const std::string& path) {
  return path.substr(0, path.rfind('/') + 1);
}

// Matches "HEX", "HEX.tar" and "sha256:HEX".
bool is_named_by_digest(const fs::path& path) {
  std::string name = path.filename().string();
  name = name.substr(0, name.find('.')).substr(name.starts_with("sha256:") ? name.find(':') + 1 : 0);
  return oci::Digest::parse("sha256:" + name) || oci::Digest::parse("sha512:" + name);
}

// In zot's storage, only a layout under a valid name was a repository. Elsewhere, any directory may hold images.
class DirectoryWalk {
 public:
  DirectoryWalk(const ImportOptions& options, ImportReport& report)
      : options_(options),
        source_(options.source),
        is_storage_(options.in_place || is_zot_root(options.source)),
        report_(report) {}

  Survey run(const std::string& directory, std::size_t depth) && {
    visit(directory, depth);
    return std::move(survey_);
  }

 private:
  void visit(const std::string& directory, std::size_t depth) {
    const fs::path path = (source_ / directory).parent_path();
    if (std::ranges::count(options_.excluded, path.string()) > 0) return;
    std::error_code ignored;
    if (is_layout(path) || (!is_storage_ && fs::is_regular_file(path / "manifest.json", ignored)))
      survey_.directories.insert(directory);
    if (depth == 0) return report_.problems.push_back(path.string() + ": directories are nested too deeply; skipped");
    if (!is_storage_ && is_distribution_root(path.string())) survey_.registries.insert(directory);
    std::error_code error;
    for (fs::directory_iterator entry(path, error), end; !error && entry != end; entry.increment(error)) {
      const std::string name = entry->path().filename().string();
      if (is_zot_staging(name) || (is_storage_ && name.starts_with('.'))) continue;
      if (name != "docker" || !survey_.registries.contains(directory)) visit_entry(*entry, directory + name, depth - 1);
    }
    const bool may_have_images = is_storage_ ? is_repository_path(path) : path.filename() != "lost+found";
    if (error && (directory.empty() || may_have_images)) report_unreadable(path, error, report_);
  }

  void visit_entry(const fs::directory_entry& entry, const std::string& relative, std::size_t depth) {
    std::error_code ignored;
    if (!entry.is_directory(ignored)) {
      if (!entry.is_other(ignored)) survey_.files.insert(relative);
    } else if (has_only_blobs(source_, entry.path())) {
      const fs::directory_iterator first(entry.path(), ignored);
      if (first != fs::directory_iterator() && is_named_by_digest(first->path()))
        survey_.files.insert(relative + "/" + first->path().filename().string());
    } else if (!entry.is_symlink(ignored)) {
      visit(relative + "/", depth);
    } else if (is_storage_) {
      check_link(relative, depth);
    } else if (entry.path().filename() != "blobs") {  // Layouts may share their blobs in this way.
      survey_.files.insert(relative);
    }
  }

  // Reports a symbolic link that leads to layouts. zot follows links, so it may have served these images.
  void check_link(const std::string& relative, std::size_t depth) {
    constexpr std::size_t deep_enough = 3;
    const fs::path link = source_ / relative;
    if (!is_repository_path(link)) return;
    ImportReport ignored;
    if (DirectoryWalk(options_, ignored).run(relative + "/", std::min(depth, deep_enough)).directories.empty()) return;
    report_.problems.push_back(link.string() + ": a symbolic link, which is not followed");
    // A target inside the source is imported under its real path.
    std::error_code error;
    const fs::path target = fs::canonical(link, error).lexically_relative(fs::canonical(source_, error));
    const bool inside = !error && !target.empty() && *target.begin() != "..";
    if (inside || !report_.inaccessible.empty()) return;
    report_.inaccessible = report_.problems.back();
    report_.behind_link = true;
    ++report_.transient_problems;
  }

  bool is_repository_path(const fs::path& path) const {
    return oci::RepositoryName::parse(path.lexically_relative(source_).string()).has_value();
  }

  const ImportOptions& options_;
  const fs::path source_;
  const bool is_storage_;
  ImportReport& report_;
  Survey survey_;
};

// Returns the directory of the export that `file` is evidently a part of.
std::optional<std::string> export_around(const std::string& file, const Survey& survey) {
  const fs::path path = file;
  const std::string directory = directory_part(file);
  if (path.filename() == "oci-layout") return directory;
  // skopeo writes "version" first and manifest.json last.
  if (path.filename() == "version" && path.parent_path().filename().string().contains(':')) return directory;
  if (path.filename() == "layer.tar" && is_named_by_digest(path.parent_path()))
    return directory_part(path.parent_path().string());
  if (!is_named_by_digest(path)) return std::nullopt;
  if (survey.files.contains(directory + "version") || path.extension() == ".tar") return directory;
  const fs::path blobs = path.parent_path().parent_path();
  return blobs.filename() == "blobs" ? std::optional(directory_part(blobs.string())) : std::nullopt;
}

// `docker save -o NAME` adds no extension, so the content counts too. Blocks.
bool looks_like_archive(const fs::path& path, const SourceFile& file) {
  constexpr std::size_t tar_magic_offset = 257;  // POSIX, "ustar Interchange Format".
  constexpr std::array extensions = {".tar", ".tgz", ".txz", ".xz", ".bz2", ".lz4", ".zip", ".7z"};
  if (std::ranges::count(extensions, path.extension().string()) > 0) return true;
  std::array<std::byte, 512> start{};
  if (!file.read_at || !file.read_at(0, start)) return false;
  return tar::compression_of(start) != tar::Compression::none ||
         as_text(start).substr(tar_magic_offset).starts_with("ustar");
}

}  // namespace

Survey survey_directory(const ImportOptions& options, ImportReport& report) {
  return DirectoryWalk(options, report).run("", max_layout_depth);
}

io::Task<Result<Survey>> survey_source(SourceTree& tree, const ImportOptions& options, ImportReport& report) {
  if (!tree.file_on_disk("").empty())
    co_return co_await io::blocking(io::Pool::disk, [&] { return survey_directory(options, report); });
  Survey survey;
  const SourceTree::Visit visit = [&survey](const SourceTree::File& file) {
    if (const std::size_t at = file.path.find(repositories_directory); at != std::string::npos) {
      survey.registries.insert(file.path.substr(0, at));
    } else if (!is_zot_staging(file.path)) {
      survey.files.insert(file.path);
    }
  };
  HANSA_CO_RETURN_IF_ERROR(co_await tree.list("", visit));
  for (const std::string& file : survey.files) {
    const std::string directory = directory_part(file);
    const bool marks_layout = file == directory + "oci-layout" && survey.files.contains(directory + "index.json");
    if (marks_layout || file == directory + "manifest.json") survey.directories.insert(directory);
  }
  co_return survey;
}

void report_other_directories(const SourceTree& tree, const Survey& survey, ImportReport& report) {
  std::map<std::string, std::string> reasons;
  for (const std::string& file : survey.files) {
    const auto directory = export_around(file, survey);
    if (!directory || survey.directories.contains(*directory)) continue;
    reasons[*directory] = survey.files.contains(*directory + "manifest.json")
                              ? "an export inside the storage of a registry; import this directory separately"
                              : "has parts of images, but lacks oci-layout, index.json or manifest.json; copy or "
                                "export it again";
  }
  for (const std::string& directory : survey.registries)
    reasons[directory] = "the storage of docker-registry; import it separately, as an unpacked directory";
  for (const auto& [directory, reason] : reasons) report.problems.push_back(tree.location(directory) + ": " + reason);
}

io::Task<void> report_other_files(SourceTree& tree, std::set<std::string> files, ImportReport& report) {
  for (const std::string& name : files) {
    const fs::path path = name;
    if (is_named_by_digest(path) || is_named_by_digest(path.parent_path())) continue;
    const auto file = co_await tree.open(name);
    if (!file) {
      report.problems.push_back(file.error().message);
      continue;
    }
    const bool is_archive = co_await io::blocking(io::Pool::disk, [&] { return looks_like_archive(path, *file); });
    if (is_archive)
      report.problems.push_back(tree.location(name) +
                                ": an archive inside the source; if it has images, import it separately");
  }
}

}  // namespace hansa::importer
