// SimDisk is an in-memory file system that loses data in a crash as a real one does. Writes are visible immediately,
// but only synced data is sure to survive. File contents and directory entries are synced separately (see
// base/io/disk.h).
//
//   SimDisk disk(world, "node-1");
//   disk.crash();                                    // power failure and immediate restart
//   disk.stop(Loss::unsynced); ...; disk.start();    // every call in between fails, so old tasks cannot write
//   disk.stop(Loss::nothing); ...                    // kill -9: open files are closed, the page cache survives
//   disk.fail({.call = Call::sync, .nth = 3});       // the third sync from now fails with EIO
//   for (n = 1; ...; ++n) disk.fail({.nth = n});     // fails each call of a workload in turn
//   disk.set_capacity(1 * MiB);  disk.set_delay(1ms, 50ms);  disk.flip("/data/blob", 17);
//
// After a crash, every open file fails with ErrorCode::io and all locks are released. Each unsynced 4 KiB page is kept,
// lost or torn at a 512-byte sector. An unsynced length becomes the old one, the new one or a value in between. Each
// directory keeps a prefix of its unsynced changes, and a rename between two directories survives in both or neither.
//
// After a failed sync(), each dirty page was written completely, partly or not at all, and is marked clean. Reads still
// return the new data, and a later sync() succeeds without persisting it. A failed write() writes a prefix of its data.
//
// Random choices derive from the world's seed and the disk's name.
//
// Thread safety: all methods are thread-safe, but a run with several threads is not reproducible.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/disk.h"
#include "base/mutex.h"
#include "sim/ports/random.h"
#include "sim/ports/world.h"

namespace hansa::sim {

enum class Call : std::uint8_t {
  any,  // In a Fault, matches every kind of call.
  open,
  read,
  write,
  sync,
  truncate,
  size,
  rename,
  link,
  remove,
  make_directories,
  sync_directory,
  list,
  info,
  space,
  lock,
};
inline constexpr std::size_t kCalls = 16;

struct Fault {
  Call call = Call::any;
  std::uint64_t nth = 1;           // The nth matching call from now on fails.
  ErrorCode code = ErrorCode::io;  // Or out_of_space.
  bool permanent = false;          // If true, all later matching calls fail too.
};

// Selects which data is lost when a machine stops: nothing (kill -9) or unsynced data (power failure).
enum class Loss : std::uint8_t { nothing, unsynced };

inline constexpr std::uint64_t kPage = 4 * KiB;
inline constexpr std::uint64_t kSector = 512;

struct SimInode;  // disk_tree.h
struct SimTree;

class SimDisk final : public io::Disk {
 public:
  SimDisk(World& world, std::string_view name);
  ~SimDisk() override;

  void crash() {
    stop(Loss::unsynced);
    start();
  }
  void stop(Loss loss);
  void start();

  void fail(Fault fault);
  void clear_faults();
  // Returns the number of calls so far, including failed ones. Call::any counts all kinds.
  std::uint64_t calls(Call call) const;
  // Returns the paths for which an injected fault has ever made an open, size or read fail. Their content is intact.
  std::set<std::string> unreadable_files() const;
  // Limits the total size of all files. nullopt removes the limit.
  void set_capacity(std::optional<std::uint64_t> bytes);
  // Makes each call from blocking work take a random amount of virtual time in this range.
  void set_delay(io::Duration min, io::Duration max);
  void set_sync_delay(io::Duration delay) { sync_delay_ = delay; }  // Adds to each sync of a file or a directory.
  // Flips one bit of the byte at `offset`, in both the cached and the persisted copy. REQUIRES: that byte exists.
  void flip(const std::string& path, std::uint64_t offset);
  // Returns a snapshot of the persisted state.
  std::unique_ptr<SimTree> image() const;
  // Replaces the content with `image`, or empties the disk if `image` is null. REQUIRES: the disk is stopped.
  void roll_back(std::unique_ptr<SimTree> image);
  std::size_t memory() const;  // Returns the heap bytes used by file contents.
  // Returns true if the path exists. Works while the disk is stopped and does not count as a call.
  bool has(const std::string& path) const;
  // Calls `observer` whenever a name is removed or renamed. It must not use this disk.
  using UnlinkObserver = std::function<void(const std::string& path, bool renamed)>;
  void observe_unlinks(UnlinkObserver observer) { on_unlink_ = std::move(observer); }
  // Makes calls from outside blocking work abort the process, because they would block an event loop.
  void forbid_on_loop() { forbid_on_loop_ = true; }

  Result<std::unique_ptr<io::File>> open(const std::string& path, io::OpenMode mode) override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> link(const std::string& from, const std::string& to) override;
  Result<void> remove(const std::string& path) override;
  Result<void> make_directories(const std::string& path) override;
  Result<void> sync_directory(const std::string& path) override;
  Result<std::vector<io::DirectoryEntry>> list(const std::string& path) override;
  Result<io::FileInfo> info(const std::string& path) override;
  Result<io::DiskSpace> space(const std::string& path) override;
  Result<std::unique_ptr<io::DirectoryLock>> lock(const std::string& directory) override;

 private:
  friend class SimFile;
  friend class SimLock;

  // Counts the call, applies the delay and returns any injected fault. REQUIRES: mutex_ is held.
  Result<void> begin(Call call, const std::string& path);
  Result<void> check_alive(std::uint64_t incarnation, const std::string& path) const;

  World& world_;
  mutable Mutex mutex_;
  SimRandom random_;
  std::unique_ptr<SimTree> tree_;
  std::uint64_t incarnation_ = 1;  // Handles opened in an earlier incarnation are invalid.
  bool on_ = true;
  bool forbid_on_loop_ = false;
  std::set<const SimInode*> locked_;
  std::list<Fault> faults_;  // Fault::nth counts down.
  std::array<std::uint64_t, kCalls> counts_{};
  std::set<std::string> unreadable_;  // See unreadable_files().
  std::optional<std::uint64_t> capacity_;
  io::Duration min_delay_{};
  io::Duration max_delay_{};
  io::Duration sync_delay_{};
  UnlinkObserver on_unlink_;
};

}  // namespace hansa::sim
