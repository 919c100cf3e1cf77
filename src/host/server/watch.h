// FileWatch detects that a file may have changed: that it was written, replaced by a rename, or swapped behind a
// symbolic link as Kubernetes does.
//
// It uses inotify on each file (which may be a bind mount), on its directory (to see a deleted file return) and on the
// directory of its link target. inotify does not report a replaced link or directory higher up in the path, so the
// caller must also call rescan() periodically.
//
// Thread safety: not thread-safe.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace hansa::server {

class FileWatch {
 public:
  // Never fails. If inotify is unavailable, descriptor() is -1 and only rescan() detects changes.
  static std::unique_ptr<FileWatch> open();
  ~FileWatch();
  FileWatch(const FileWatch&) = delete;
  FileWatch& operator=(const FileWatch&) = delete;

  // Adds `files` and records the current state of the new ones. Missing directories are skipped. Call it again after
  // every change, so that a replacement file is watched too.
  void add(const std::vector<std::string>& files);
  // Returns a descriptor for poll() that is readable when events are pending.
  int descriptor() const { return descriptor_; }
  // Consumes the pending events and returns whether one of the files may have changed.
  bool read_events();
  // Returns whether a file has changed, appeared or disappeared since the last call.
  bool rescan();

 private:
  struct State {  // All zero if the file does not exist.
    std::uint64_t device = 0;
    std::uint64_t inode = 0;
    std::int64_t size = 0;
    std::int64_t changed = 0;  // ctime in nanoseconds, which covers content and permissions.
    bool operator==(const State&) const = default;
  };
  static State state_of(const std::string& file);
  void add_directory(const std::filesystem::path& file);
  explicit FileWatch(int descriptor) : descriptor_(descriptor) {}
  const int descriptor_;
  std::map<std::string, State> files_;  // States at the last rescan().
  std::set<std::string> names_;         // Base names of the files.
};

}  // namespace hansa::server
