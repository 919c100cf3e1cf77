#include "store/blob/fetch/deferred_reader.h"

#include <fmt/core.h>

#include <utility>

#include "base/io/wait.h"

namespace hansa::blob {
namespace {

class DeferredReader final : public BlobReader {
 public:
  DeferredReader(std::uint64_t size, OpenBlob open) : size_(size), open_(std::move(open)) {}

  std::uint64_t size() const override { return size_; }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return {}; }  // read() verifies.
  bool is_verified(std::uint64_t, std::uint64_t) const override { return false; }
  int descriptor() const override { return -1; }
  bool is_partial() const override { return true; }

  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
    if (reader_ == nullptr) {
      HANSA_CO_TRY(reader_, co_await open_());
    }
    if (reader_->size() != size_) {
      co_return make_error(ErrorCode::invalid, Subject::blob,
                           fmt::format("the blob has {} bytes, but its manifest declares {}", reader_->size(), size_));
    }
    co_return co_await reader_->read(offset, out);
  }

 private:
  const std::uint64_t size_;
  const OpenBlob open_;
  std::shared_ptr<BlobReader> reader_;
};

// Sets `interrupted` if the attempt was cancelled, which tells the deadline from a timeout of the source.
io::Task<Result<std::shared_ptr<BlobReader>>> attempt_open(const OpenBlob& open, bool& interrupted) {
  auto opened = co_await open();
  io::TaskContext& context = co_await io::current_context();
  interrupted = !opened && context.cancelled();
  co_return opened;
}

}  // namespace

io::Task<Result<std::shared_ptr<BlobReader>>> open_or_defer(std::uint64_t size, OpenBlob open) {
  // A response without a body cannot be cut, so it must wait for the outcome.
  if (size == 0) co_return co_await open();
  bool interrupted = false;
  auto opened = co_await io::with_deadline(max_wait_before_header, attempt_open(open, interrupted));
  if (!interrupted) co_return opened;
  if ((co_await io::current_context()).cancelled()) co_return opened;
  co_return std::shared_ptr<BlobReader>(std::make_shared<DeferredReader>(size, std::move(open)));
}

}  // namespace hansa::blob
