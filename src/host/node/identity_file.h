// IdentityFile serializes writes of <root>/disk.json (identity.h), so that an older identity never overwrites a newer
// one.
//
// Thread safety: call write() on the node's executor. The disk must outlive this object.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/io/wait.h"
#include "base/mutex.h"
#include "host/node/identity.h"

namespace hansa::node {

class IdentityFile {
 public:
  IdentityFile(io::Disk& disk, std::string root) : disk_(disk), root_(std::move(root)) {}

  // On success, this identity or one from a later call is durable.
  io::Task<Result<void>> write(Identity identity);

 private:
  io::Disk& disk_;
  const std::string root_;
  std::uint64_t requested_ = 0;  // The number of write() calls.
  Mutex mutex_;
  std::uint64_t written_ HANSA_GUARDED_BY(mutex_) = 0;  // The sequence number of the call that wrote the file last.
};

}  // namespace hansa::node
