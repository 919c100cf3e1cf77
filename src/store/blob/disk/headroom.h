// Keeps uploads from using the last free bytes of a disk. The metadata store needs that space: without commits, nothing
// can be deleted and no upload expires, so the disk would stay full.
//
// Thread safety: thread-safe. check() blocks for one system call.
#pragma once

#include <cstdint>
#include <string>

#include "base/io/disk.h"
#include "base/result.h"

namespace hansa::blob::disk {

class Headroom {
 public:
  // Reserves `bytes`, but at most a quarter, of the disk that contains `path`. Zero reserves nothing.
  Headroom(io::Disk& disk, std::string path, std::uint64_t bytes)
      : disk_(disk), path_(std::move(path)), bytes_(bytes) {}

  // Fails with ErrorCode::out_of_space unless the reserve plus `more` bytes are free. Succeeds if the free space is
  // unknown, since a write to a full disk fails anyway.
  Result<void> check(std::uint64_t more = 0) const;

 private:
  io::Disk& disk_;
  std::string path_;
  std::uint64_t bytes_;
};

}  // namespace hansa::blob::disk
