#include "extensions/cache/node/blob_source.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/io/wait.h"
#include "store/blob/fetch/resuming_body.h"

namespace hansa::cache {
namespace {

// An owner answers after blob::max_wait_before_header at the latest, and first has a store node check the grant.
constexpr io::Duration owner_timeout = std::chrono::seconds(20);
constexpr io::Duration peer_suspension = std::chrono::seconds(5);
// Every attempt at a hung peer costs a client owner_timeout.
constexpr io::Duration hung_peer_suspension = std::chrono::minutes(1);
constexpr io::Duration wrong_bytes_suspension = std::chrono::minutes(10);
constexpr std::size_t max_fruitless_transfers = 3;  // In a row, from store nodes.
// How often a source is asked again that accepts a request and then sends nothing. Each time takes about 30 seconds.
constexpr std::size_t max_queued_transfers = 20;
// Covers a stall and the attempts that follow it.
constexpr io::Duration pass_through_timeout = std::chrono::minutes(15);

io::Duration suspension_after(ErrorCode failure) {
  if (failure == ErrorCode::invalid) return wrong_bytes_suspension;
  return failure == ErrorCode::timeout ? hung_peer_suspension : peer_suspension;
}

// Tells the origin about wrong bytes, so that the client's next attempt gets another source.
class ReportingReader final : public blob::BlobReader {
 public:
  ReportingReader(const oci::Digest& digest, std::uint64_t size, std::shared_ptr<blob::ResumingBody> body,
                  ResourceBudget::Handle reservation)
      : body_(std::move(body)), reader_(digest, size, body_, pass_through_timeout, std::move(reservation)) {}

  std::uint64_t size() const override { return reader_.size(); }
  io::Task<Result<void>> verify(std::uint64_t offset, std::uint64_t length) override {
    return reader_.verify(offset, length);
  }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return false; }
  int descriptor() const override { return -1; }
  bool is_partial() const override { return true; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
    auto count = co_await reader_.read(offset, out);
    if (!count && count.error().code == ErrorCode::invalid)
      HANSA_CO_RETURN_IF_ERROR(co_await body_->recover(count.error()));
    co_return count;
  }

 private:
  const std::shared_ptr<blob::ResumingBody> body_;
  blob::PassThroughReader reader_;
};

}  // namespace

io::Task<Result<io::Semaphore::Permit>> BlobSource::admit() {
  return permits_.take_in_turn();
}

io::Task<Result<http::ClientResponse>> BlobSource::send(std::uint64_t offset) {
  http::ClientRequest request;
  request.target = fmt::format("{}?offset={}", blob_path, offset);
  request.headers.add(std::string(grant_header), blob_.field);
  if (!at_owner()) {
    // Another key leads to another store node after a failed transfer.
    const std::string key = blob_.grant.digest.text() + std::string(failures_ - owners_.size(), '+');
    co_return co_await ports_.stores.send(key, std::move(request));
  }
  const Server& owner = owners_[failures_];
  request.target.insert(0, owner.prefix);
  request.idempotent = true;
  request.identity = ports_.peer_name;
  co_return co_await io::with_deadline(owner_timeout, ports_.peers.send(owner.address, std::move(request)));
}

io::Task<Result<blob::Transfer>> BlobSource::open(blob::FetchStatus status) {
  const std::uint64_t size = blob_.grant.size;
  HANSA_CO_TRY(auto response, co_await send(status.offset));
  if (response.status != 200 || response.content_length != size - status.offset) {
    // This code tells recover() that the source works, but does not deliver this blob.
    co_return make_error(ErrorCode::precondition, Subject::blob,
                         fmt::format("the source answered with status {}{}", response.status,
                                     response.status == 200 ? " and a wrong size" : ""));
  }
  (at_owner() ? ports_.counters.peer_bytes : ports_.counters.store_bytes) += size - status.offset;
  opened_at_ = status.offset;
  co_return blob::Transfer{.size = size, .body = std::move(response.body)};
}

io::Task<Result<void>> BlobSource::recover(Error error, blob::FetchStatus status) {
  if (error.code == ErrorCode::cancelled) co_return error;
  // A source that has sent only the header works, and the blob waits in its queue. A hung one fails the next request.
  const bool got_only_header = std::exchange(opened_at_, std::nullopt) == status.offset;
  if (got_only_header && error.code == ErrorCode::timeout && ++queued_transfers_ <= max_queued_transfers) co_return {};
  const bool refused = error.code == ErrorCode::precondition || error.code == ErrorCode::unauthenticated;
  if (status.offset > furthest_) fruitless_transfers_ = 0;
  furthest_ = std::max(furthest_, status.offset);
  if (at_owner()) {
    ++ports_.counters.peer_failures;
    if (!refused) ports_.site.suspend(owners_[failures_], ports_.clock.monotonic() + suspension_after(error.code));
  } else if (refused || error.code == ErrorCode::unavailable || ++fruitless_transfers_ >= max_fruitless_transfers) {
    co_return error;  // StoreClient has already tried the other store nodes.
  }
  ++failures_;
  // The next owner would have to download all the earlier bytes before it could continue.
  if (status.offset > max_awaited_bytes) failures_ = std::max(failures_, owners_.size());
  co_return {};
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> pass_through(std::unique_ptr<blob::BlobOrigin> origin,
                                                                 oci::Digest digest,
                                                                 ResourceBudget::Handle reservation) {
  const auto body = std::make_shared<blob::ResumingBody>(std::move(origin), transfer_stall_timeout);
  HANSA_CO_TRY(const std::uint64_t size, co_await body->connect());
  co_return std::make_shared<ReportingReader>(digest, size, body, std::move(reservation));
}

}  // namespace hansa::cache
