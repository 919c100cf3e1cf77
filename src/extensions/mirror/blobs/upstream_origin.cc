#include "extensions/mirror/blobs/upstream_origin.h"

#include <fmt/core.h>

#include "base/io/stall_timeout.h"
#include "base/io/wait.h"

namespace hansa::mirror {
namespace {

constexpr std::size_t download_pools = 3;
constexpr int max_upstream_failures = 4;                               // In a row without progress.
constexpr io::Duration resume_delay = std::chrono::milliseconds(250);  // Grows with each failure.
// A background request may be waiting for a slot or for a retryDelay of minutes. After a client has joined, it has
// between one and two of these intervals to get its answer, and is then repeated in the foreground.
constexpr io::Duration urgency_check_interval = std::chrono::milliseconds(500);

// Counts the bytes of a download, and enforces its size.
class UpstreamBody final : public io::ByteSource {
 public:
  UpstreamBody(Context& context, std::shared_ptr<const Upstream> upstream, std::shared_ptr<io::ByteSource> body,
               std::uint64_t expected)
      : context_(context), upstream_(std::move(upstream)), body_(std::move(body)), left_(expected) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    HANSA_CO_TRY(const std::size_t count, co_await body_->read(out));
    context_.count(upstream_->client->name(), &Counters::fetched_bytes, count);
    if (count > left_) co_return make_error(ErrorCode::invalid, "more bytes arrived than the size of the blob");
    if (count == 0 && left_ > 0) co_return make_error(ErrorCode::disconnected, "the download ended early");
    left_ -= count;
    co_return count;
  }

 private:
  Context& context_;
  const std::shared_ptr<const Upstream> upstream_;  // Must outlive body_.
  const std::shared_ptr<io::ByteSource> body_;
  std::uint64_t left_;
};

}  // namespace

std::string queue_of(const BlobRequest& request, std::size_t owners) {
  return fmt::format("{} {} {}", request.target.name(), std::min(owners, download_pools - 1), is_large(request));
}

UpstreamOrigin::UpstreamOrigin(Dependencies deps, BlobRequest request, std::shared_ptr<const std::atomic<bool>> urgent,
                               std::shared_ptr<OriginReport> report)
    : deps_(deps), request_(std::move(request)), urgent_(std::move(urgent)), report_(std::move(report)) {}

// The admitted downloads may themselves wait in a queue of the upstream's client or of an owner, so a standstill
// here proves nothing. They have their own timeouts.
io::Task<Result<io::Semaphore::Permit>> UpstreamOrigin::admit() {
  return deps_.downloads->take(request_.target.upstream->settings.sync_timeout);
}

Result<void> UpstreamOrigin::accept_size(std::uint64_t size) {
  if (request_.size.value_or(size) != size) {
    return make_error(ErrorCode::invalid, fmt::format("it has {} bytes, not the expected {}", size, *request_.size));
  }
  report_->size = request_.size = size;
  began_ = true;
  return {};
}

io::Task<Result<blob::Transfer>> UpstreamOrigin::open(blob::FetchStatus status) {
  began_ = began_ || status.offset > 0;  // The earlier bytes have come from another member.
  if (began_ && status.offset == request_.size) co_return blob::Transfer{.size = status.offset, .body = nullptr};
  if (!*urgent_) {
    request_.target.source.background = true;
    auto opened = co_await open_until_urgent(status.offset);
    if (opened || opened.error().code != ErrorCode::timeout || !*urgent_) co_return opened;
  }
  request_.target.source.background = false;
  co_return co_await open_upstream(status.offset);
}

io::Task<Result<blob::Transfer>> UpstreamOrigin::open_until_urgent(std::uint64_t offset) {
  std::uint64_t checks = 0;
  bool was_urgent = false;
  io::StallLimit limit = [] { return urgency_check_interval; };
  io::ProgressCounter progress = [&] { return std::exchange(was_urgent, urgent_->load()) ? checks : ++checks; };
  co_return co_await io::with_stall_timeout(std::move(limit), std::move(progress), open_upstream(offset));
}

io::Task<Result<blob::Transfer>> UpstreamOrigin::open_upstream(std::uint64_t offset) {
  request_.target.source.large = is_large(request_);
  const MirroredRepository& target = request_.target;
  HANSA_CO_TRY(auto download, co_await target.client().open_blob(target.source, request_.digest, offset));
  if (!download.size) download.size = request_.size;
  if (!download.size) {
    // The open download may hold the last request that the client allows at a time.
    download.body.reset();
    HANSA_CO_TRY(request_.size, co_await target.client().head_blob(target.source, request_.digest));
    co_return co_await open_upstream(offset);
  }
  HANSA_CO_RETURN_IF_ERROR(accept_size(*download.size));
  co_return blob::Transfer{.size = *download.size,
                           .body = std::make_shared<UpstreamBody>(deps_.context, target.upstream,
                                                                  std::move(download.body), *download.size - offset)};
}

Error UpstreamOrigin::give_up(Error error) {
  if (error.code != ErrorCode::not_found && error.code != ErrorCode::denied) {
    error = make_error(is_permanent(error) ? ErrorCode::unsupported : ErrorCode::unavailable, Subject::blob,
                       "cannot fetch blob " + request_.digest.text() + " from the upstream " + request_.target.name() +
                           ": " + error.message);
  }
  deps_.context.note_failure(request_.target, error);
  report_->error = error;
  return error;
}

io::Task<Result<void>> UpstreamOrigin::recover(Error error, blob::FetchStatus status) {
  if (error.code == ErrorCode::cancelled) co_return error;
  const bool definite = is_permanent(error) || error.code == ErrorCode::invalid || error.code == ErrorCode::not_found ||
                        error.code == ErrorCode::denied;
  // The upstream's client has already repeated a request that got no answer.
  if (definite || !began_) co_return give_up(std::move(error));
  if (status.offset > std::exchange(reached_, status.offset)) failures_ = 0;
  if (++failures_ >= max_upstream_failures) co_return give_up(std::move(error));
  co_return co_await io::sleep_for((failures_ - 1) * resume_delay);
}

}  // namespace hansa::mirror
