#include "bucket/pending_part.h"

#include <string>
#include <utility>

#include "base/io/wait.h"
#include "store/blob/crc32c.h"

namespace hansa::bucket {

bool PendingPart::try_grow(std::size_t capacity) {
  auto grown = memory_.try_allocate(capacity);
  if (grown == nullptr) return false;
  if (buffer_) grown->append(buffer_->content());
  buffer_ = std::move(grown);
  idle_.reset();
  return true;
}

io::Task<Result<void>> PendingPart::append(ConstBytes data) {
  if (data.size() > space().size()) co_return co_await spill(data);
  buffer_->append(data);
  co_return {};
}

io::Task<void> PendingPart::park() {
  if (buffer_ == nullptr || idle_ != nullptr) co_return;
  idle_ = memory_.try_keep_idle(*buffer_);
  if (idle_ != nullptr) co_return;
  [[maybe_unused]] const auto spilled = co_await spill({});
}

io::Task<Result<void>> PendingPart::spill(ConstBytes more) {
  const std::uint64_t before = file_size_;
  auto work = [this, more] { return spill_now(more); };
  const auto written = co_await io::blocking(io::Pool::disk, std::move(work));
  environment_.spilled_bytes += file_size_ - before;
  if (written) co_return written;
  co_return make_error(ErrorCode::unavailable, "this node has no memory for more uploads, and its disk failed: " +
                                                   written.error().message + "; try again later");
}

Result<void> PendingPart::spill_now(ConstBytes more) {
  if (file_ == nullptr) {
    const std::string name = environment_.temporary.new_name();
    HANSA_TRY(auto file, environment_.temporary.create(name));
    HANSA_RETURN_IF_ERROR(environment_.ports.disk.remove(environment_.temporary.path(name)));
    const ConstBytes content = buffer_ ? buffer_->content() : ConstBytes();
    if (!content.empty()) HANSA_RETURN_IF_ERROR(file->write(0, content));
    file_ = std::move(file);
    file_size_ = content.size();
    file_sum_ = blob::crc32c(content);
    buffer_.reset();
    idle_.reset();
  }
  if (more.empty()) return {};
  HANSA_RETURN_IF_ERROR(file_->write(file_size_, more));
  file_size_ += more.size();
  file_sum_ = blob::crc32c(more, file_sum_);
  return {};
}

io::Task<Result<std::shared_ptr<PartBuffer>>> PendingPart::load() {
  if (buffer_) co_return buffer_;
  HANSA_CO_TRY(auto buffer, co_await memory_.allocate_for_loading(file_size_));
  if (file_size_ == 0) co_return buffer;
  auto work = [this, out = buffer->space()]() -> Result<void> {
    HANSA_TRY(const std::size_t count, file_->read(0, out));
    if (count == out.size() && blob::crc32c(out) == file_sum_) return {};
    return make_error(ErrorCode::corrupt, "the content has changed");
  };
  const auto loaded = co_await io::blocking(io::Pool::disk, std::move(work));
  if (!loaded) {
    co_return make_error(ErrorCode::corrupt, "failed to read a temporary file in " +
                                                 environment_.temporary.directory() + ": " + loaded.error().message);
  }
  buffer->advance(file_size_);
  co_return buffer;
}

void PendingPart::clear() {
  buffer_.reset();
  idle_.reset();
  file_.reset();
  file_size_ = 0;
  file_sum_ = 0;
}

}  // namespace hansa::bucket
