// Keeps uploads from using the last free bytes of a disk. The metadata store needs that space: without commits, nothing
// can be deleted, so the disk would stay full.
//
// Thread safety: thread-safe. check() blocks for one system call.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/io/disk.h"
#include "base/result.h"

namespace hansa::blob::disk {

class Headroom {
 public:
  // Reserves `bytes` plus the result of `further`, but at most a quarter, of the disk that contains `path`.
  Headroom(io::Disk& disk, std::string path, std::uint64_t bytes, std::function<std::uint64_t()> further = nullptr)
      : disk_(disk), path_(std::move(path)), bytes_(bytes), further_(std::move(further)) {}

  // Fails with ErrorCode::out_of_space unless the reserve plus `more` bytes are free. Succeeds if the free space is
  // unknown, since a write to a full disk fails anyway.
  Result<void> check(std::uint64_t more = 0) const;
  // Returns the bytes that are reserved on a disk of `total` bytes.
  std::uint64_t reserved(std::uint64_t total) const;

 private:
  io::Disk& disk_;
  std::string path_;
  std::uint64_t bytes_;
  std::function<std::uint64_t()> further_;
};

}  // namespace hansa::blob::disk
