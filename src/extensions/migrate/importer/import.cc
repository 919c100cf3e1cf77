#include "extensions/migrate/importer/import.h"

#include <fmt/core.h>

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

#include "base/io/asio/posix_disk.h"
#include "base/io/asio/user_name.h"
#include "base/io/wait.h"
#include "base/size_text.h"
#include "extensions/migrate/importer/survey.h"
#include "extensions/migrate/importer/tree_layouts.h"
#include "host/server/main_thread.h"
#include "net/pki/files.h"

namespace hansa::importer {
namespace {

namespace fs = std::filesystem;

std::vector<fs::path> layouts_of(const ImportOptions& options, ImportReport& report) {
  const Survey survey = survey_directory(options, report);
  std::vector<fs::path> found;
  for (const std::string& directory : survey.directories)
    found.push_back((fs::path(options.source) / directory).parent_path());
  return found;
}

// Returns the first blob file that this user cannot link, with the reason, or an empty string. This check runs before
// anything is imported, because an import that repeatedly fails halfway would bring back images deleted in between.
std::string find_inaccessible_file(const std::vector<fs::path>& layouts, const std::function<bool()>& stop) {
  for (const auto& layout : layouts) {
    const fs::path blobs = layout / "blobs";
    std::error_code error;
    std::error_code ignored;
    for (fs::recursive_directory_iterator file(blobs, error), end; !error && file != end; file.increment(error)) {
      if (stop && stop()) return {};
      if (!file->is_regular_file(ignored) || ::access(file->path().c_str(), R_OK | W_OK) == 0) continue;
      return file->path().string() + ": this user may not read and write it";
    }
    if (error && error != std::errc::no_such_file_or_directory) return blobs.string() + ": " + error.message();
  }
  return {};
}

bool is_registry_storage(const fs::path& layout, const std::string& source) {
  std::error_code ignored;
  return is_zot_root(source) || fs::is_directory(layout / ".uploads", ignored);
}

// Fails if zot is running on `root`, because later pushes to it would be lost. zot locks its databases while it runs.
Result<void> require_idle(const std::string& root) {
  for (const char* name : {"cache.db", "meta.db"}) {
    const std::string path = root + "/" + name;
    const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (file < 0) continue;
    const bool locked = ::flock(file, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    ::close(file);
    if (!locked) continue;
    return make_error(ErrorCode::conflict, Subject::file,
                      path +
                          ": another registry is running on this directory; stop it first, because images pushed to it "
                          "would not be imported");
  }
  return {};
}

std::set<std::string> imported_layouts(const std::string& root) {
  std::set<std::string> layouts;
  std::ifstream marker(root + "/" + std::string(import_marker));
  for (std::string line; std::getline(marker, line);) {
    if (line.starts_with(complete_layout_prefix))
      layouts.insert(root + "/" + line.substr(complete_layout_prefix.size()));
  }
  return layouts;
}

// Writes atomically, because a truncated marker would bring back deleted images.
Result<void> write_marker(const std::string& root, std::string_view name, const std::string& text) {
  return pki::replace_file(*io::asio::posix_disk(), root + "/" + std::string(name), text, io::OpenMode::create);
}

void log_changed_layouts(const ImportOptions& options, Logger& log) {
  const std::string& root = options.source;
  ImportReport seen;
  for (const auto& layout : layouts_of(options, seen)) {
    if (!changed_since_import(root, layout.string())) continue;
    log.warn(
        "another registry changed an OCI layout after the import; its new images are missing until you import again",
        {{"path", layout.string()}, {"command", "hansa import " + root + " CONFIG"}});
  }
}

Error inaccessible_error(const std::string& source, const ImportReport& report) {
  if (report.behind_link) {
    return make_error(
        ErrorCode::denied, Subject::file,
        "failed to import all OCI layouts in " + source + ": " + report.inaccessible +
            ". Replace the link by mounting or moving the directory, or remove the link if its images are not needed. "
            "Then start again");
  }
  std::string advice =
      "copy the files that are readable but cannot be linked: hansa import --copy " + source + " CONFIG";
  if (::geteuid() != 0) {
    std::string user = io::asio::user_name(::geteuid());
    if (user.starts_with('#')) user.erase(0, 1);
    advice = "make this process's user the owner (as root: chown -R " + user + " " + source + "), or " + advice;
  }
  return make_error(ErrorCode::denied, Subject::file,
                    "failed to import all OCI layouts in " + source + ": " + report.inaccessible + ". To fix this, " +
                        advice +
                        "; or move the path away if it contains no images. Then start again. Imported images and the "
                        "originals are kept");
}

// Returns the name that a layout has by its place: its path below the source, or below the root of an export or of zot.
std::string label_of(const SourceTree& tree, const Survey& survey, const ImportOptions& options,
                     std::string directory) {
  if (directory.empty()) {
    const bool is_nameless = options.source == "-" || options.source.starts_with("/dev/fd/") ||
                             options.source == "/dev/stdin" || options.source.starts_with("/proc/");
    const std::string file = is_nameless ? "" : fs::path(options.source).filename().string();
    return tree.file_on_disk("").empty() ? file.substr(0, std::min(file.find(".tar"), file.find(".tgz"))) : file;
  }
  directory.pop_back();
  for (std::size_t end = 0; !options.in_place && (end = directory.find('/', end) + 1) > 0;) {
    for (const char* marker : {".hansa-export", "cache.db", "meta.db"}) {
      if (survey.files.contains(directory.substr(0, end) + marker)) return directory.substr(end);
    }
  }
  return directory;
}

// Adds a layout in the storage of a registry. `before` has those that were imported earlier. Blocks.
void add_stored_layout(TreeLayouts& layouts, const std::string& directory, const Naming& naming,
                       const ImportOptions& options, const std::set<std::string>& before, ImportReport& report) {
  const std::string path = layouts.location_of(directory);
  const auto name = oci::RepositoryName::parse(naming.name.empty() ? naming.fallback : naming.name);
  // Importing an unchanged layout again would undo later deletes and tag moves.
  if (before.contains(path) && !changed_since_import(options.source, path)) {
    report.complete.push_back(path);
    ++report.unchanged;
  } else if (!name) {
    report.problems.push_back(path + ": " + name.error().message);
  } else if (options.serves && !options.serves(*name)) {
    report.problems.push_back(path + ": storage.subPaths assigns " + name->text() +
                              " to another directory, so zot did not serve it from here");
  } else {
    layouts.add_repository(directory, *name, is_registry_storage(path, options.source));
  }
}

io::Task<Result<ImportReport>> import_tree(ImportPorts ports, ImportOptions options, std::set<std::string> before) {
  TreeLayouts layouts(ports, options.overwrite);
  Importer importer(layouts, ports.log, options.accepted_namespaces);
  ImportReport& report = importer.report();
  HANSA_CO_TRY(const Survey survey, co_await survey_source(ports.source, options, report));
  const std::set<std::string>& directories = survey.directories;
  if (directories.size() > 1 && !directories.contains("") && !options.name.empty()) {
    co_return make_error(ErrorCode::invalid, options.source + " has several layouts, but --name names one repository");
  }
  for (const std::string& directory : directories) {
    Naming naming{.name = directory.empty() || directories.size() == 1 ? options.name : "",
                  .keep_host = options.keep_host};
    naming.fallback = label_of(ports.source, survey, options, directory);
    const bool is_bundle = co_await io::blocking(io::Pool::disk, [&] {
      if (!options.in_place && !is_registry_storage(layouts.location_of(directory), options.source)) return true;
      add_stored_layout(layouts, directory, naming, options, before, report);
      return false;
    });
    if (is_bundle) co_await layouts.add_bundle(directory, naming, report);
  }
  report_other_directories(ports.source, survey, report);
  // A data directory has the registry's own files, and is not deleted after the import.
  if (!options.in_place) co_await report_other_files(ports.source, layouts.unused(survey.files), report);
  if (directories.empty() && report.problems.empty() && !options.may_be_empty) {
    co_return make_error(ErrorCode::not_found,
                         options.source + ": no image found (oci-layout and index.json, or manifest.json)");
  }
  co_await importer.run(layouts.plan(report));
  co_return std::move(report);
}

}  // namespace

Result<std::vector<oci::RepositoryName>> pending_repositories(const ImportOptions& options) {
  HANSA_RETURN_IF_ERROR(require_idle(options.source));
  const std::set<std::string> before = options.in_place ? imported_layouts(options.source) : std::set<std::string>();
  std::vector<oci::RepositoryName> names;
  ImportReport reported_later;
  for (const fs::path& layout : layouts_of(options, reported_later)) {
    if (before.contains(layout.string()) && !changed_since_import(options.source, layout.string())) continue;
    const auto name = oci::RepositoryName::parse(layout.lexically_relative(options.source).string());
    if (name && (!options.serves || options.serves(*name))) names.push_back(*name);
  }
  return names;
}

bool was_imported(const std::string& root) {
  std::error_code ignored;
  return fs::is_regular_file(fs::path(root) / import_marker, ignored);
}

bool is_zot_root(const std::string& root) {
  std::error_code ignored;
  return fs::exists(fs::path(root) / "cache.db", ignored) || fs::exists(fs::path(root) / "meta.db", ignored);
}

bool changed_since_import(const std::string& root, const std::string& layout) {
  std::error_code error;
  const auto imported = fs::last_write_time(fs::path(root) / import_marker, error);
  if (error) return false;
  const auto changed = fs::last_write_time(fs::path(layout) / "index.json", error);
  return !error && changed > imported;
}

Result<ImportReport> import_layouts(const ImportPorts& ports, io::Executor& executor, const ImportOptions& options) {
  HANSA_RETURN_IF_ERROR(require_idle(options.source));
  const std::set<std::string> before = options.in_place ? imported_layouts(options.source) : std::set<std::string>();
  return server::wait_for_result(executor, import_tree(ports, options, before), options.stop);
}

Result<void> import_at_start(Destination& destination, io::Executor& executor, const ImportOptions& options,
                             Logger& log) {
  std::error_code ignored;
  HANSA_RETURN_IF_ERROR(require_idle(options.source));
  if (was_imported(options.source)) {
    log_changed_layouts(options, log);
    return {};
  }
  ImportReport seen;
  const std::vector<fs::path> found = layouts_of(options, seen);
  if (seen.inaccessible.empty()) seen.inaccessible = find_inaccessible_file(found, options.stop);
  if (options.stop && options.stop()) {
    return make_error(ErrorCode::cancelled, Subject::file, options.source + ": stopped before the import began");
  }
  // Inaccessible layouts stop the start, unless they merely appeared next to a registry that is already in use.
  const bool begun = fs::exists(fs::path(options.source) / import_begun, ignored) || is_zot_root(options.source);
  const bool unrelated = options.in_use && !begun;
  const bool is_wanted = !found.empty() || begun;
  if (!seen.inaccessible.empty() && is_wanted && !unrelated) return inaccessible_error(options.source, seen);
  if (seen.inaccessible.empty() && found.empty()) fs::remove(fs::path(options.source) / import_begun, ignored);
  if (!seen.inaccessible.empty() || found.empty()) {
    // Stray files must not stop a registry that is in use.
    if (!seen.inaccessible.empty())
      log.warn("skipped the import of OCI layouts in the data directory", {{"error", seen.inaccessible}});
    return {};
  }
  log.info("importing the OCI layouts in the data directory; the originals are kept",
           {{"path", options.source}, {"layouts", found.size()}});
  ImportOptions in_place = options;
  in_place.in_place = true;
  HANSA_TRY(const bool was_empty, begin_import(options.source, options.in_use));
  in_place.overwrite = was_empty && !options.shared;
  const auto tree = make_directory_tree(options.source);
  ImportProgress unread;
  HANSA_TRY(const auto report, import_layouts({*tree, destination, unread, log}, executor, in_place));
  if (report.stopped) {
    return make_error(ErrorCode::cancelled, Subject::file,
                      options.source + ": stopped before all OCI layouts were imported; the next start continues");
  }
  for (const auto& problem : report.problems) log.warn("failed to import an item", {{"error", problem}});
  for (const auto& tag : report.import_tags)
    log.warn("tagged an imported image that had no usable name", {{"tag", tag}});
  log.info("finished the import", {{"repositories", report.repositories},
                                   {"manifests", report.manifests},
                                   {"tags", report.tags},
                                   {"blobs", report.blobs},
                                   {"problems", report.problems.size()}});
  if (!report.inaccessible.empty()) return inaccessible_error(options.source, report);
  if (report.transient_problems > 0) {
    return make_error(
        ErrorCode::unavailable, Subject::file,
        fmt::format("{}: {} could not be imported because the disk is full or the cluster is unavailable; "
                    "the log lists them. Fix the cause and start again. Imported images are kept",
                    options.source, format_count(report.transient_problems, "manifest", "manifests")));
  }
  return write_import_marker(options.source, report);
}

Result<bool> begin_import(const std::string& root, bool in_use) {
  const std::string was_empty_text = "into an empty registry";
  HANSA_RETURN_IF_ERROR(require_idle(root));
  if (std::ifstream file(root + "/" + std::string(import_begun)); file.is_open()) {
    std::string before;
    std::getline(file, before);
    std::error_code ignored;  // This attempt covers all pushes to zot since the previous one.
    fs::last_write_time(fs::path(root) / import_begun, fs::file_time_type::clock::now(), ignored);
    return before == was_empty_text;
  }
  HANSA_RETURN_IF_ERROR(write_marker(root, import_begun, in_use ? "beside images\n" : was_empty_text + "\n"));
  return !in_use;
}

Result<void> write_import_marker(const std::string& root, const ImportReport& report) {
  std::ostringstream file;
  file << "The OCI layouts in this directory have been imported. Without this file they are imported again, including "
          "images that were deleted since.\n";
  for (const auto& layout : report.complete) {
    file << complete_layout_prefix << fs::path(layout).lexically_relative(root).string() << '\n';
  }
  if (report.problems.empty()) {
    file << "They may be removed: hansa import --remove-originals CONFIG\n";
  } else {
    file << "Keep the other layouts until you have reviewed what was not imported:\n";
  }
  for (const auto& problem : report.problems) file << problem << '\n';
  HANSA_RETURN_IF_ERROR(write_marker(root, import_marker, file.str()));
  std::error_code ignored;  // A leftover file is harmless, because the marker takes precedence.
  // Backdate the marker to the start of the import, so that pushes to zot during the import count as later changes.
  const auto began = fs::last_write_time(fs::path(root) / import_begun, ignored);
  if (!ignored) fs::last_write_time(fs::path(root) / import_marker, began, ignored);
  fs::remove(fs::path(root) / import_begun, ignored);
  return {};
}

}  // namespace hansa::importer
