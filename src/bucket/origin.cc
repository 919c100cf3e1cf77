#include "bucket/origin.h"

#include <algorithm>

#include "base/io/wait.h"
#include "bucket/object_source.h"

namespace hansa::bucket {

class Origin::Source final : public io::ByteSource {
 public:
  Source(Origin& origin, Span span, bool may_use_peer) : origin_(origin), rest_(span), may_use_peer_(may_use_peer) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (rest_.length() == 0 || out.empty()) co_return std::size_t{0};
    if (may_use_peer_ && origin_.peer_ && !origin_.peer_failed_) {
      auto count = co_await read_from_peer(out.first(std::min<std::uint64_t>(out.size(), rest_.length())));
      if (count) co_return count;
      if ((co_await io::current_context()).cancelled()) co_return count;
      origin_.peer_failed_ = true;
    }
    peer_body_.reset();
    if (!bucket_)
      bucket_.emplace(origin_.store_, origin_.object_, rest_.offset, rest_.end, &origin_.environment_.downloaded_bytes);
    co_return co_await bucket_->read(out);
  }

 private:
  io::Task<Result<std::size_t>> read_from_peer(Bytes out) {
    if (peer_body_ == nullptr) {
      HANSA_CO_TRY(peer_body_,
                   co_await get_from_peer(origin_.environment_.ports.peers, *origin_.peer_, origin_.object_, rest_));
    }
    HANSA_CO_TRY(const std::size_t count, co_await within_peer_timeout(origin_.environment_.ports.peers,
                                                                       origin_.peer_->id, peer_body_->read(out)));
    if (count == 0) co_return make_error(ErrorCode::disconnected, "the transfer ended early");
    origin_.count_peer_bytes(count);
    rest_.offset += count;
    if (rest_.length() == 0) {
      // A connection can be reused only if its response was read to the end.
      std::byte extra{};
      [[maybe_unused]] const auto ended =
          co_await io::with_deadline(io::min_peer_wait, peer_body_->read(Bytes(&extra, 1)));
      peer_body_.reset();
    }
    co_return count;
  }

  Origin& origin_;
  Span rest_;  // What the peer has not sent.
  const bool may_use_peer_;
  std::shared_ptr<io::ByteSource> peer_body_;
  std::optional<ObjectSource> bucket_;
};

std::unique_ptr<io::ByteSource> Origin::open(Span span, bool may_use_peer) {
  return std::make_unique<Source>(*this, span, may_use_peer);
}

std::shared_ptr<chain::Group> Origin::group() {
  return make_group(environment_.ports.peers, object_, peer_,
                    [self = shared_from_this()](std::size_t count) { self->count_peer_bytes(count); });
}

void Origin::doubt_peer() {
  if (const auto peers = peer_ ? group() : nullptr) environment_.chains.ask_to_check(peers, {peer_->id.value()});
}

void Origin::count_peer_bytes(std::size_t count) {
  used_peer_ = true;
  environment_.peer_bytes += count;
}

io::Task<Result<Object>> Origin::report_damage(Error error) {
  if (error.code == ErrorCode::invalid) error = damaged_object(store_, object_, "does not match the digest");
  std::optional<Object> other;
  if (environment_.ports.on_damage) {
    auto handled = co_await environment_.ports.on_damage(object_);
    if (!handled && object_store::is_unreadable(error)) co_return error;
    if (!handled) co_return object_store::as_outage(std::move(handled).error().with_context(error.message));
    other = *std::move(handled);
  }
  const bool usable = other && other->digest == object_.digest && other->size == object_.size &&
                      (other->key != object_.key || other->store != object_.store);
  // A key that was replaced and deleted after the read began is not damage.
  if (usable && other->store == object_.store) co_return *std::move(other);
  ++environment_.damaged_objects;
  environment_.ports.log.error("found a missing or corrupt object in the bucket",
                               {{"digest", object_.digest.text()}, {"error", error.message}});
  if (usable) co_return *std::move(other);
  co_return error;
}

}  // namespace hansa::bucket
