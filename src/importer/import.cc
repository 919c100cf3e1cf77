#include "importer/import.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

#include "io/asio/event_loops.h"
#include "io/asio/posix_disk.h"
#include "pki/files.h"
#include "server/data_directory.h"
#include "importer/importer.h"

namespace hansa::server {
namespace {

namespace fs = std::filesystem;

bool is_layout(const fs::path& directory) {
  std::error_code ignored;
  return fs::is_regular_file(directory / "oci-layout", ignored) && fs::is_regular_file(directory / "index.json", ignored);
}

void note_closed(const fs::path& directory, const std::error_code& error, ImportReport& report) {
  report.problems.push_back(directory.string() + ": cannot be read: " + error.message());
  if (report.barred.empty()) report.barred = report.problems.back();
  ++report.passing;
}

void look_behind(const fs::path& source, const fs::path& link, std::size_t depth, ImportReport& report);

// Layouts at `directory` and below, in byte order of their paths. Symbolic links are not followed, but named.
void find_layouts(const fs::path& source, const fs::path& directory, std::size_t depth, std::vector<fs::path>& out,
                  ImportReport& report) {
  if (is_layout(directory)) out.push_back(directory);
  if (depth == 0) {
    report.problems.push_back(directory.string() + ": too many directories inside each other; not looked at");
    return;
  }
  std::error_code error;
  std::vector<fs::path> below;
  std::vector<fs::path> linked;
  for (fs::directory_iterator entry(directory, error), end; !error && entry != end; entry.increment(error)) {
    const std::string name = entry->path().filename().string();
    std::error_code ignored;
    // A repository may be named blobs, or lie in such a directory, beside the bytes of the one around it.
    const bool bytes = directory.filename() == "blobs" && oci::parse_algorithm(name);
    if (bytes || name.starts_with('.') || !entry->is_directory(ignored)) continue;
    (entry->is_symlink(ignored) ? linked : below).push_back(entry->path());
  }
  // No repository has a name like lost+found, which only root may read.
  if (error && (directory == source || oci::RepositoryName::parse(directory.lexically_relative(source).string()))) {
    note_closed(directory, error, report);
  }
  std::ranges::sort(below);
  for (const auto& path : below) find_layouts(source, path, depth - 1, out, report);
  for (const auto& path : linked) look_behind(source, path, depth - 1, report);
}

// zot follows links, so its images may lie behind one.
void look_behind(const fs::path& source, const fs::path& link, std::size_t depth, ImportReport& report) {
  constexpr std::size_t deep_enough = 3;
  std::vector<fs::path> found;
  ImportReport ignored;
  find_layouts(source, link, std::min(depth, deep_enough), found, ignored);
  // No repository can have such a name, so none was served from there.
  if (found.empty() || !oci::RepositoryName::parse(link.lexically_relative(source).string())) return;
  report.problems.push_back(link.string() + ": a symbolic link, which is not followed");
  // What it leads to inside of the source is taken in where it lies.
  std::error_code error;
  const fs::path target = fs::canonical(link, error).lexically_relative(fs::canonical(source, error));
  const bool inside = !error && !target.empty() && *target.begin() != "..";
  if (inside || !report.barred.empty()) return;
  report.barred = report.problems.back();
  report.behind_link = true;
  ++report.passing;
}

io::Task<void> run_importer(Importer* importer, std::vector<Layout> layouts) {
  co_await importer->run(std::move(layouts));
}

std::string repository_name(const fs::path& layout, const ImportOptions& options) {
  const fs::path source(options.source);
  if (layout != source) return layout.lexically_relative(source).string();
  return options.repository.empty() ? source.filename().string() : options.repository;
}

// The first file of theirs that this user may not take in by a link, and why; empty: none. Looked for before anything
// is taken: a start that fails half-way, again and again, would bring back what was deleted in between.
std::string barred_file(const std::vector<fs::path>& layouts, const std::function<bool()>& stop) {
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

// Whether there is, or was, another registry: its other files tell, where its directories may not be read.
bool is_of_zot(const std::string& root) {
  std::error_code ignored;
  return fs::exists(fs::path(root) / "cache.db", ignored) || fs::exists(fs::path(root) / "meta.db", ignored);
}

// zot keeps a lock on its databases as long as it runs. What is pushed to it from now on would be nowhere.
Result<void> require_idle(const std::string& root) {
  for (const char* name : {"cache.db", "meta.db"}) {
    const std::string path = root + "/" + name;
    const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (file < 0) continue;
    const bool taken = ::flock(file, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    ::close(file);
    if (!taken) continue;
    return make_error(ErrorCode::conflict, Subject::file,
                      path +
                          ": another registry is running on this directory; stop it first, or images that are pushed to "
                          "it would be missing here");
  }
  return {};
}

std::set<std::string> taken_before(const std::string& root) {
  std::set<std::string> layouts;
  std::ifstream marker(root + "/" + std::string(import_marker));
  for (std::string line; std::getline(marker, line);) {
    if (line.starts_with(taken_whole)) layouts.insert(root + "/" + line.substr(taken_whole.size()));
  }
  return layouts;
}

// Half of it would bring back what was deleted since.
Result<void> write_marker(const std::string& root, std::string_view name, const std::string& text) {
  return pki::replace_file(*io::asio::posix_disk(), root + "/" + std::string(name), text, io::OpenMode::create);
}

void name_changed(const std::string& root, Logger& log) {
  std::vector<fs::path> found;
  ImportReport seen;
  find_layouts(root, root, max_layout_depth, found, seen);
  for (const auto& layout : found) {
    if (!changed_since_import(root, layout.string())) continue;
    log.warn("images were pushed to another registry in this directory after it was taken in: they are missing here",
             {{"layout", layout.string()}, {"to take them in", "hansa import " + root + " CONFIG"}});
  }
}

Error barred_error(const std::string& source, const ImportReport& report) {
  if (report.behind_link) {
    return make_error(ErrorCode::denied, Subject::file,
                      "not all OCI layouts in " + source + " can be taken in: " + report.barred +
                          ". Mount or move the directory there instead, or remove the link if its images are not needed; "
                          "then start again");
  }
  std::string advice = "copy what can be read but not linked: hansa import --copy " + source + " CONFIG";
  if (::geteuid() != 0) {
    std::string user = user_name(::geteuid());
    if (user.starts_with('#')) user.erase(0, 1);
    advice = "give it to the user of this process (as root: chown -R " + user + " " + source + "), or " + advice;
  }
  return make_error(ErrorCode::denied, Subject::file,
                    "not all OCI layouts in " + source + " can be taken in: " + report.barred + ". To mend it, " +
                        advice +
                        "; or move away what holds no images. Then start again; what was taken stays, and so do the "
                        "originals");
}

}  // namespace

bool changed_since_import(const std::string& root, const std::string& layout) {
  std::error_code error;
  const auto taken = fs::last_write_time(fs::path(root) / import_marker, error);
  if (error) return false;
  const auto changed = fs::last_write_time(fs::path(layout) / "index.json", error);
  return !error && changed > taken;
}

Result<ImportReport> import_layouts(registry::Registry& registry, io::Executor& executor, const ImportOptions& options,
                                    Logger& log) {
  std::error_code error;
  if (!fs::is_directory(options.source, error)) {
    return make_error(ErrorCode::not_found, Subject::file, options.source + ": there is no such directory to import from");
  }
  HANSA_CHECK(require_idle(options.source));
  Importer importer(registry, log, options.copy, options.overwrite);
  std::vector<fs::path> found;
  find_layouts(options.source, options.source, max_layout_depth, found, importer.report());
  std::vector<Layout> layouts;
  // What clients deleted or moved here since would come back.
  const std::set<std::string> before = options.in_place ? taken_before(options.source) : std::set<std::string>();
  for (const auto& path : found) {
    if (before.contains(path.string()) && !changed_since_import(options.source, path.string())) {
      importer.report().whole.push_back(path.string());
      ++importer.report().unchanged;
      continue;
    }
    const auto name = oci::RepositoryName::parse(repository_name(path, options));
    if (name) {
      layouts.push_back({.path = path.string(), .repository = *name});
    } else {
      importer.report().problems.push_back(path.string() + ": " + name.error().message);
    }
  }
  io::asio::run_until_told(executor, run_importer(&importer, std::move(layouts)), options.stop);
  return std::move(importer.report());
}

Result<void> import_at_start(registry::Registry& registry, io::Executor& executor, const ImportOptions& options,
                             Logger& log) {
  const fs::path marker = fs::path(options.source) / import_marker;
  std::error_code ignored;
  HANSA_CHECK(require_idle(options.source));
  if (fs::is_regular_file(marker, ignored)) {
    name_changed(options.source, log);
    return {};
  }
  std::vector<fs::path> found;
  ImportReport seen;
  find_layouts(options.source, options.source, max_layout_depth, found, seen);
  if (seen.barred.empty()) seen.barred = barred_file(found, options.stop);
  if (options.stop && options.stop()) {
    return make_error(ErrorCode::cancelled, Subject::file, options.source + ": stopped before anything was taken in");
  }
  // What is half taken in does not just lie beside the images of a registry at work.
  const bool begun = fs::exists(fs::path(options.source) / import_begun, ignored) || is_of_zot(options.source);
  const bool beside = options.in_use && !begun;
  const bool is_wanted = !found.empty() || begun;
  if (!seen.barred.empty() && is_wanted && !beside) return barred_error(options.source, seen);
  if (seen.barred.empty() && found.empty()) fs::remove(fs::path(options.source) / import_begun, ignored);
  if (!seen.barred.empty() || found.empty()) {
    // What somebody put beside the images of a registry at work is no reason to stop it.
    if (!seen.barred.empty()) log.warn("no OCI layouts are taken in from here", {{"problem", seen.barred}});
    return {};
  }
  log.info("this directory holds OCI layouts; they are taken in once, the originals stay",
           {{"root", options.source}, {"layouts", found.size()}});
  ImportOptions in_place = options;
  in_place.in_place = true;
  HANSA_TRY(const bool was_empty, begin_import(options.source, options.in_use));
  in_place.overwrite = was_empty && !options.shared;
  HANSA_TRY(const auto report, import_layouts(registry, executor, in_place, log));
  if (report.stopped) {
    return make_error(ErrorCode::cancelled, Subject::file,
                      options.source + ": stopped before all of its OCI layouts were taken in; the next start goes on");
  }
  for (const auto& problem : report.problems) log.warn("not imported", {{"problem", problem}});
  log.info("imported", {{"repositories", report.repositories},
                        {"manifests", report.manifests},
                        {"tags", report.tags},
                        {"blobs", report.blobs},
                        {"problems", report.problems.size()}});
  if (!report.barred.empty()) return barred_error(options.source, report);
  if (report.passing > 0) {
    return make_error(ErrorCode::unavailable, Subject::file,
                      options.source + ": " + std::to_string(report.passing) +
                          " manifests of its OCI layouts could not be taken in for now, for want of space or since the "
                          "cluster could not take them; the log names them. Mend that and start again; what was "
                          "taken stays");
  }
  return write_import_marker(options.source, report);
}

Result<bool> begin_import(const std::string& root, bool in_use) {
  const std::string of_none = "into an empty registry";
  HANSA_CHECK(require_idle(root));
  if (std::ifstream file(root + "/" + std::string(import_begun)); file.is_open()) {
    std::string before;
    std::getline(file, before);
    std::error_code ignored;  // what was pushed to another registry since the try before is taken in now
    fs::last_write_time(fs::path(root) / import_begun, fs::file_time_type::clock::now(), ignored);
    return before == of_none;
  }
  HANSA_CHECK(write_marker(root, import_begun, in_use ? "beside images\n" : of_none + "\n"));
  return !in_use;
}

Result<void> write_import_marker(const std::string& root, const ImportReport& report) {
  std::ostringstream file;
  file << "The OCI layouts in this directory were taken in. Without this file they are taken in again, also what was "
          "deleted since.\n";
  for (const auto& layout : report.whole) {
    file << taken_whole << fs::path(layout).lexically_relative(root).string() << '\n';
  }
  if (report.problems.empty()) {
    file << "They may be removed: hansa import --remove-originals CONFIG\n";
  } else {
    file << "Keep the others until you have looked at what was not taken:\n";
  }
  for (const auto& problem : report.problems) file << problem << '\n';
  HANSA_CHECK(write_marker(root, import_marker, file.str()));
  std::error_code ignored;  // the marker is asked first
  // What another registry took meanwhile may be missing here, and is known by being later than the marker.
  const auto began = fs::last_write_time(fs::path(root) / import_begun, ignored);
  if (!ignored) fs::last_write_time(fs::path(root) / import_marker, began, ignored);
  fs::remove(fs::path(root) / import_begun, ignored);
  return {};
}

}  // namespace hansa::server
