// FreeSpace decides whether this node's disk is full. A full disk still has a reserve for the metadata, for manifests
// and for the uploads that are running. See docs/design/placement.md.
//
// Thread safety: thread-safe. is_full() blocks for one system call.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "base/io/disk.h"

namespace hansa::cluster {

// Returns `min_free`, or for 0 the default: 2% of the disk or 1 GiB, whichever is more, but at most a third of it.
std::uint64_t effective_min_free(io::DiskSpace space, std::uint64_t min_free);
// Returns true if fewer bytes than that are free. A disk that was full needs a quarter more, so that the state does not
// change with every blob.
bool is_disk_full(io::DiskSpace space, std::uint64_t min_free, bool was_full);

class FreeSpace {
 public:
  FreeSpace(io::Disk& disk, std::string path, std::uint64_t min_free)
      : disk_(disk), path_(std::move(path)), min_free_(min_free) {}

  // Repeats the previous answer if the free space cannot be determined.
  bool is_full();

 private:
  io::Disk& disk_;
  const std::string path_;
  const std::uint64_t min_free_;
  std::atomic<bool> full_ = false;
};

}  // namespace hansa::cluster
