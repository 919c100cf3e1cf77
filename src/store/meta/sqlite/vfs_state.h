// State shared by all open handles of one path: in-process file locks, the WAL index and the checksums of WAL pages.
// Private to the VFS.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "base/mutex.h"
#include "store/meta/sqlite/vfs.h"

namespace hansa::meta::sqlite {

// Computes a checksum that detects every change of a single word, because each step is a bijection of the state.
std::uint64_t page_sum(ConstBytes bytes, std::uint64_t seed);

struct Vfs::PathState {
  // SQLite's five lock levels (SQLITE_LOCK_NONE to SQLITE_LOCK_EXCLUSIVE). `owner` identifies the handle. The int
  // results are SQLite result codes.
  int lock(const void* owner, int level);
  void unlock(const void* owner, int level);
  bool reserved() const;

  // The WAL index, which consists of shared memory regions and eight locks.
  int map_region(int region, int size, bool extend, void** out);
  int lock_shm(const void* owner, int first, int count, bool exclusive);
  void unlock_shm(const void* owner, int first, int count, bool exclusive);
  void unmap(const void* owner, bool forget);

  // Checksums of WAL pages, by file offset.
  void remember(std::uint64_t offset, ConstBytes page);
  void forget_range(std::uint64_t offset, std::uint64_t length);
  void forget_from(std::uint64_t offset);
  // Verifies a page. If its checksum is unknown, records it and returns true.
  bool matches(std::uint64_t offset, ConstBytes page);

 private:
  static constexpr int shm_locks = 8;  // SQLITE_SHM_NLOCK
  struct ShmLock {
    const void* exclusive = nullptr;
    std::map<const void*, int> shared;
  };
  mutable Mutex mutex_;
  std::map<const void*, int> levels_ HANSA_GUARDED_BY(mutex_);  // The lock level of each handle that has a lock.
  std::vector<std::unique_ptr<char[]>> regions_ HANSA_GUARDED_BY(mutex_);
  std::array<ShmLock, shm_locks> shm_ HANSA_GUARDED_BY(mutex_);
  std::map<std::uint64_t, std::uint64_t> sums_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::meta::sqlite
