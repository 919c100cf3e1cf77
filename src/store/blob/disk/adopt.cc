// Stages a file that is already on the same file system by hard-linking it.
#include "base/io/wait.h"
#include "store/blob/disk/store_impl.h"

namespace hansa::blob::disk {

io::Task<Result<std::shared_ptr<StagedBlob>>> Store::adopt_staged(std::string id, std::string file,
                                                                  oci::Algorithm algorithm) {
  auto work = [this, &id, &file]() -> Result<void> {
    if (!is_staging_id(id)) return make_error(ErrorCode::invalid, Subject::upload, "invalid upload id: " + id);
    auto linked = disk_.link(file, paths_.staged(id));
    if (linked || linked.error().code != ErrorCode::io) return linked;
    Error error = std::move(linked).error();
    error.code = ErrorCode::unsupported;
    return error;
  };
  HANSA_CO_CHECK(co_await io::blocking(io::Pool::disk, std::move(work)));
  auto staged = co_await reopen_staged(id, algorithm);
  if (!staged) static_cast<void>(co_await discard_staged(id));
  co_return staged;
}

}  // namespace hansa::blob::disk
