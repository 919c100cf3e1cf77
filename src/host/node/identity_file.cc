#include "host/node/identity_file.h"

namespace hansa::node {

io::Task<Result<void>> IdentityFile::write(Identity identity) {
  auto work = [this, &identity, sequence = ++requested_]() -> Result<void> {
    const MutexLock guard(mutex_);
    if (written_ > sequence) return {};  // A newer identity is already on disk.
    HANSA_CHECK(write_identity(disk_, root_, identity));
    written_ = sequence;
    return {};
  };
  co_return co_await io::blocking(io::Pool::sync, std::move(work));
}

}  // namespace hansa::node
