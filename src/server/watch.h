// FileWatch: tells when one of some files may have changed: written, replaced by a rename, or moved under a symbolic
// link as Kubernetes does. Watches their directories, so that a file that is gone and comes back is seen too, those that
// links lead to, and the files themselves, which may be mounted where they are. Nothing tells of a link or a directory
// further up that is another now: look() now and then sees that.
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
  // Directories that do not exist are left out. Where no inotify is left (descriptor() is -1), only look() tells.
  static std::unique_ptr<FileWatch> open();
  ~FileWatch();
  FileWatch(const FileWatch&) = delete;
  FileWatch& operator=(const FileWatch&) = delete;

  // Also watches these, new ones as they are now. Names that were added stay. Once more after every change: what stands
  // in a file's place is watched from then on.
  void add(const std::vector<std::string>& files);
  // Readable when something happened in the directories; for poll().
  int descriptor() const { return descriptor_; }
  // Takes what has happened; true: one of the files may be another now.
  bool take();
  // Compares the files with the last look; true: one is another now, has come or is gone.
  bool look();

 private:
  struct State {  // all zero: there is no such file
    std::uint64_t device = 0;
    std::uint64_t inode = 0;
    std::int64_t size = 0;
    std::int64_t changed = 0;  // nanoseconds; ctime, which moves with the content and with the rights
    bool operator==(const State&) const = default;
  };
  static State state_of(const std::string& file);
  void add_directory(const std::filesystem::path& file);
  explicit FileWatch(int descriptor) : descriptor_(descriptor) {}
  const int descriptor_;
  std::map<std::string, State> files_;  // as they were at the last look
  std::set<std::string> names_;         // without their directories
};

}  // namespace hansa::server
