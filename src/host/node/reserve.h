// Space and inodes that a node sets aside for its metadata, so that it can still commit deletions when another program
// has filled the disk or its quota. See docs/design/blobs.md.
//
// Thread safety: all methods are thread-safe, and they block. The disk must outlive these objects.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "base/io/disk.h"
#include "base/mutex.h"
#include "base/result.h"

namespace hansa::node {

inline constexpr std::uint64_t default_reserve = 8 * MiB;    // In bytes. SQLite recycles its WAL after 4 MiB.
inline constexpr std::uint64_t reserve_disk_fraction = 64;   // The reserve takes at most 1/64 of the disk.
inline constexpr std::uint64_t reserve_recreate_factor = 8;  // It is recreated when this multiple of its size is free.
inline constexpr std::size_t reserve_inodes = 8;

// Consists of the file <directory>/reserve and the empty files in <directory>/.reserve.
class Reserve {
 public:
  Reserve(io::Disk& disk, std::string directory, std::uint64_t bytes)
      : disk_(disk), directory_(std::move(directory)), bytes_(bytes) {}

  // Creates or completes the reserve if plenty of space is free. A lack of space is not an error.
  Result<void> keep();
  // Completes an existing reserve with whatever is free.
  void refill();
  // Frees up to `bytes` of the reserve. Returns false if nothing could be freed.
  bool release(std::uint64_t bytes);
  // Frees one inode and, on a nearly full disk, the space to create a file. Returns false if it freed neither.
  bool release_for_new_file();
  // Returns true if less than the reserve's size is free, or if a test write fails for lack of space.
  bool is_needed();

 private:
  std::string file() const { return directory_ + "/reserve"; }
  std::string inodes() const { return directory_ + "/.reserve"; }
  std::uint64_t size_on(const io::DiskSpace& space) const;
  Result<void> fill(std::uint64_t size);

  io::Disk& disk_;
  const std::string directory_;
  const std::uint64_t bytes_;
  Mutex mutex_;  // Serializes the changes of the files.
};

// Returns a disk on which the files at `paths` take from `reserve` what they need when the disk is full, and return to
// it what they free. A program that takes all free space thus gets almost none of the reserve, however often the node
// restarts. The arguments must outlive the result and its files.
std::unique_ptr<io::Disk> with_reserve(io::Disk& disk, Reserve& reserve, std::set<std::string> paths);

}  // namespace hansa::node
