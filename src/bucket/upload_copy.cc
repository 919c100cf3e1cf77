#include "bucket/upload_copy.h"

#include "base/io/wait.h"

namespace hansa::bucket {

io::Task<void> UploadCopy::append(ConstBytes data) {
  if (!space_) co_return;
  const std::uint64_t end = size_ + data.size();
  auto work = [this, end, data] { return file_.reserve(end) && file_.write(size_, data); };
  bool written = false;
  if (cache_.accepts(end) && space_->grow_to(end)) written = co_await io::blocking(io::Pool::disk, std::move(work));
  size_ = end;
  if (!written) co_await discard();
}

io::Task<void> UploadCopy::install(const ContentHasher& hasher) {
  if (space_ && file_.is_open() && size_ == hasher.size()) {
    auto work = [this, &hasher] { return file_.install(hasher.digest(), hasher.sums()); };
    [[maybe_unused]] const auto installed = co_await io::blocking(io::Pool::disk, std::move(work));
  }
  co_await discard();
}

io::Task<void> UploadCopy::discard() {
  if (size_ > 0 && space_) co_await io::blocking(io::Pool::disk, [this] { file_.remove(); });
  space_.reset();
}

}  // namespace hansa::bucket
