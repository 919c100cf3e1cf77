#include "store/blob/fetch/origin_outage.h"

#include <utility>

#include "base/io/backoff.h"
#include "base/io/wait.h"

namespace hansa::blob {
namespace {

constexpr io::Duration first_outage_pause = std::chrono::milliseconds(250);
constexpr io::Duration max_outage_pause = std::chrono::seconds(4);

class OutlastingOrigin final : public BlobOrigin {
 public:
  OutlastingOrigin(std::unique_ptr<BlobOrigin> origin, io::Clock& clock) : origin_(std::move(origin)), clock_(clock) {}

  io::Task<Result<io::Semaphore::Permit>> admit() override { return origin_->admit(); }
  io::Task<Result<Transfer>> open(FetchStatus status) override {
    auto transfer = co_await origin_->open(std::move(status));
    has_answered_ = transfer.has_value();
    co_return transfer;
  }
  void on_partial(std::shared_ptr<PartialBlob> partial) override { origin_->on_partial(std::move(partial)); }
  void on_stored(FetchStatus status) override { origin_->on_stored(std::move(status)); }

  io::Task<Result<void>> recover(Error error, FetchStatus status) override {
    if (std::exchange(failed_offset_, status.offset) != status.offset) {
      failed_at_ = clock_.monotonic();
      pauses_.reset();
    }
    // An origin that answers, and then breaks off at the same offset each time, is not away.
    const bool may_wait = !has_answered_ && status.offset > 0 && error.code != ErrorCode::invalid;
    auto recovered = co_await origin_->recover(std::move(error), std::move(status));
    if (recovered || !may_wait || recovered.error().code != ErrorCode::unavailable) co_return recovered;
    if (clock_.monotonic() - failed_at_ >= max_origin_outage) co_return recovered;
    co_return co_await io::sleep_for(pauses_.next());
  }

 private:
  const std::unique_ptr<BlobOrigin> origin_;
  io::Clock& clock_;
  bool has_answered_ = false;  // The latest open() has succeeded.
  std::uint64_t failed_offset_ = 0;
  io::MonotonicTime failed_at_;  // The first time at failed_offset_.
  io::Backoff pauses_{first_outage_pause, max_outage_pause};
};

}  // namespace

std::unique_ptr<BlobOrigin> outlast_outages(std::unique_ptr<BlobOrigin> origin, io::Clock& clock) {
  return std::make_unique<OutlastingOrigin>(std::move(origin), clock);
}

}  // namespace hansa::blob
