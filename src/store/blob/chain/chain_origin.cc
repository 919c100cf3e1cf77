#include "store/blob/chain/chain_origin.h"

#include <algorithm>
#include <utility>

#include "base/io/rate_limiter.h"

namespace hansa::chain {
namespace {

// Reads a blob that this node is still fetching. Unlike a client, the other node also receives the unverified end.
class StagedBody final : public io::ByteSource {
 public:
  StagedBody(std::shared_ptr<blob::PartialBlob> partial, std::shared_ptr<blob::StagedReader> file, std::uint64_t offset)
      : partial_(std::move(partial)), file_(std::move(file)), offset_(offset) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (offset_ >= partial_->size()) co_return std::size_t{0};
    HANSA_CO_TRY(const std::uint64_t written, co_await partial_->wait_for_written(offset_));
    const std::size_t wanted = std::min<std::uint64_t>(out.size(), written - std::min(written, offset_));
    HANSA_CO_TRY(const std::size_t count, co_await file_->read(offset_, out.first(wanted)));
    if (count == 0) co_return make_error(ErrorCode::disconnected, "this node's own fetch of the blob was interrupted");
    offset_ += count;
    co_return count;
  }

 private:
  const std::shared_ptr<blob::PartialBlob> partial_;
  const std::shared_ptr<blob::StagedReader> file_;
  std::uint64_t offset_;
};

io::Task<Result<std::shared_ptr<io::ByteSource>>> open_staged(blob::FetchStore& store, oci::Digest digest,
                                                              std::shared_ptr<blob::PartialBlob> partial,
                                                              std::uint64_t offset) {
  auto file = co_await store.read_staged(partial->staged_id());
  if (file) co_return std::make_shared<StagedBody>(std::move(partial), *std::move(file), offset);
  if (file.error().code != ErrorCode::not_found) co_return std::move(file).error();
  // The transfer is just ending. The stored copy counts only if this transfer has verified it.
  HANSA_CO_RETURN_IF_ERROR(co_await partial->wait_for_releasable(partial->size()));
  if (!partial->is_verified()) co_return partial->failure();
  HANSA_CO_TRY(auto copy, co_await store.open(digest));
  co_return std::make_shared<blob::ReaderBody>(std::move(copy), offset);
}

io::Task<Result<std::shared_ptr<io::ByteSource>>> open_window(std::shared_ptr<DownloadWindow> window,
                                                              std::uint64_t offset) {
  if (offset < window->first()) co_return make_error(ErrorCode::not_found, "the bytes have left this node's memory");
  co_return window->follow(offset, std::nullopt);
}

}  // namespace

// The body of one transfer. It tells the receiver about the bytes that pass, and copies them into the window.
class ChainOrigin::Body final : public io::ByteSource {
 public:
  Body(ChainOrigin& owner, blob::Transfer transfer, std::uint64_t offset, bool from_peer)
      : owner_(owner), transfer_(std::move(transfer)), offset_(offset), from_peer_(from_peer) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    Receiver* const receiver = owner_.receiver_.get();
    DownloadWindow* const window = owner_.options_.window.get();
    owner_.is_urgent();
    if (window != nullptr) {
      window->set_paused(false);
      out = out.first(std::min(out.size(), max_window_write));
    }
    auto reading = transfer_.body->read(out);
    // A transfer that has all its bytes only waits for the end of the body, so it needs no other source.
    if (receiver != nullptr && offset_ < transfer_.size) reading = receiver->watch(std::move(reading));
    const auto count = co_await std::move(reading);
    if (from_peer_ && offset_ == transfer_.size && !count) co_return std::size_t{0};
    if (!count) co_return from_peer_ ? as_peer_error(count.error()) : count.error();
    if (from_peer_ && (*count == 0 ? offset_ < transfer_.size : *count > transfer_.size - offset_)) {
      co_return make_error(ErrorCode::disconnected, "the other node has not sent the announced number of bytes");
    }
    if (window != nullptr) {
      HANSA_CO_RETURN_IF_ERROR(co_await window->write(offset_, out.first(*count)));
      window->set_paused(true);
    }
    offset_ += *count;
    if (receiver == nullptr) co_return count;
    receiver->advance(offset_);
    receiver->group().count_received(*count, from_peer_);
    co_return count;
  }

 private:
  ChainOrigin& owner_;
  const blob::Transfer transfer_;
  std::uint64_t offset_;
  const bool from_peer_;
};

ChainOrigin::ChainOrigin(Chains& chains, Options options, std::unique_ptr<blob::BlobOrigin> real_origin)
    : options_(std::move(options)),
      origin_(std::move(real_origin)),
      receiver_(options_.group == nullptr
                    ? nullptr
                    : Receiver::begin(chains, {.key = options_.key,
                                               .group = options_.group,
                                               .size = options_.size,
                                               .forwards = options_.store != nullptr || options_.window != nullptr})) {}

ChainOrigin::~ChainOrigin() {
  if (receiver_) receiver_->finish(false);
  if (options_.window) options_.window->close();
}

// Also passes the news of a client on to the receiver.
bool ChainOrigin::is_urgent() {
  if (receiver_ && receiver_->is_urgent()) return true;
  const bool has_client = !has_client_ || has_client_();
  if (receiver_ && has_client) receiver_->make_urgent();
  return has_client;
}

blob::FetchStatus ChainOrigin::with_urgency_of_chain(blob::FetchStatus status) {
  status.is_urgent = [this] { return is_urgent(); };
  return status;
}

io::Task<Result<blob::Transfer>> ChainOrigin::open(blob::FetchStatus status) {
  has_client_ = options_.has_client ? options_.has_client : status.is_urgent;
  std::optional<blob::Transfer> transfer;
  if (receiver_) {
    auto opened = co_await receiver_->open(status.offset, [this] { return is_urgent(); });
    owner_refused_ = !opened;
    HANSA_CO_TRY(transfer, std::move(opened));
  }
  const bool from_peer = transfer.has_value();
  if (!from_peer) {
    HANSA_CO_TRY(transfer, co_await origin_->open(with_urgency_of_chain(status)));
  }
  const std::uint64_t size = transfer->size;
  if (const auto& window = options_.window; window && receiver_) {
    receiver_->offer(size, {.open = [window](std::uint64_t offset) { return open_window(window, offset); },
                            .first = [window] { return window->first(); }});
  }
  if (transfer->body == nullptr) co_return *std::move(transfer);
  std::shared_ptr<io::ByteSource> body = std::make_shared<Body>(*this, *std::move(transfer), status.offset, from_peer);
  if (options_.throttle) {
    auto pause = [this](std::size_t bytes) { return is_urgent() ? io::Duration::zero() : options_.throttle(bytes); };
    body = std::make_shared<io::RateLimitedSource>(std::move(body), std::move(pause));
  }
  co_return blob::Transfer{.size = size, .body = std::move(body)};
}

io::Task<Result<void>> ChainOrigin::recover(Error error, blob::FetchStatus status) {
  if (owner_refused_) co_return error;
  if (receiver_ && receiver_->recover(error)) co_return {};
  if (error.code == ErrorCode::invalid && options_.on_wrong_origin) options_.on_wrong_origin();
  co_return co_await origin_->recover(std::move(error), with_urgency_of_chain(std::move(status)));
}

void ChainOrigin::on_partial(std::shared_ptr<blob::PartialBlob> partial) {
  if (!receiver_ || options_.store == nullptr) return;
  receiver_->offer(partial->size(),
                   {.open = [store = options_.store, digest = options_.key.digest, partial](std::uint64_t offset) {
                     return open_staged(*store, digest, partial, offset);
                   }});
}

void ChainOrigin::on_stored(blob::FetchStatus status) {
  if (receiver_) receiver_->finish(true);
  origin_->on_stored(std::move(status));
}

}  // namespace hansa::chain
