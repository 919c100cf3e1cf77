#include "host/server/watch.h"

#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>

namespace hansa::server {
namespace {

constexpr std::size_t event_buffer = 16 * 1024;  // Bytes. One event needs at most 16 + 256.
constexpr std::string_view kubernetes_link = "..data";

}  // namespace

std::unique_ptr<FileWatch> FileWatch::open() {
  return std::unique_ptr<FileWatch>(new FileWatch(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)));
}

FileWatch::~FileWatch() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

void FileWatch::add(const std::vector<std::string>& files) {
  for (const auto& file : files) {
    if (file.empty()) continue;
    if (!files_.contains(file)) files_.emplace(file, state_of(file));
    // Watch the file itself, because changes to a bind-mounted file cause no event in its directory.
    constexpr std::uint32_t own_events = IN_CLOSE_WRITE | IN_DELETE_SELF | IN_MOVE_SELF;
    static_cast<void>(::inotify_add_watch(descriptor_, file.c_str(), own_events));
    add_directory(file);
    std::error_code error;
    const auto target = std::filesystem::canonical(file, error);  // Resolves symbolic links.
    if (!error && target != file) add_directory(target);
  }
}

void FileWatch::add_directory(const std::filesystem::path& file) {
  names_.insert(file.filename().string());
  const std::string directory = file.has_parent_path() ? file.parent_path().string() : ".";
  constexpr std::uint32_t events = IN_CLOSE_WRITE | IN_MOVED_TO | IN_CREATE | IN_DELETE;
  // Add the watch even for a known path, because the directory may have been replaced. inotify ignores duplicates.
  static_cast<void>(::inotify_add_watch(descriptor_, directory.c_str(), events));
}

FileWatch::State FileWatch::state_of(const std::string& file) {
  struct stat now{};
  if (::stat(file.c_str(), &now) != 0) return {};
  constexpr std::int64_t second = 1'000'000'000;
  return {.device = now.st_dev,
          .inode = now.st_ino,
          .size = now.st_size,
          .changed = now.st_ctim.tv_sec * second + now.st_ctim.tv_nsec};
}

bool FileWatch::rescan() {
  bool changed = false;
  for (auto& [file, seen] : files_) {
    const State now = state_of(file);
    changed = changed || now != seen;
    seen = now;
  }
  return changed;
}

bool FileWatch::read_events() {
  bool changed = false;
  alignas(inotify_event) std::array<char, event_buffer> buffer{};
  while (true) {
    const ssize_t got = ::read(descriptor_, buffer.data(), buffer.size());
    if (got <= 0) return changed;
    for (std::size_t at = 0; at < static_cast<std::size_t>(got);) {
      inotify_event event{};
      std::memcpy(&event, buffer.data() + at, sizeof event);
      const char* name = event.len > 0 ? buffer.data() + at + sizeof event : "";
      const bool itself = event.len == 0 && (event.mask & IN_IGNORED) == 0;
      changed =
          changed || itself || names_.contains(name) || name == kubernetes_link || (event.mask & IN_Q_OVERFLOW) != 0;
      at += sizeof event + event.len;
    }
  }
}

}  // namespace hansa::server
