#include "registry/upload/upload_replica.h"

namespace hansa::registry {
namespace {

// These two constants limit how often a failed relay is replaced within one request body.
constexpr io::Duration min_replacement_interval = std::chrono::seconds(2);
constexpr std::size_t max_replacements = 100;

constexpr std::size_t max_catch_up_attempts = 2;

}  // namespace

UploadReplica::Stream::Stream(UploadReplica& replica, cluster::RelayedUpload upload, catalog::Catalog& catalog,
                              const io::TaskContext& owner, std::uint64_t offset, std::size_t min_bytes)
    : replica_(replica), upload_(std::move(upload)), catalog_(catalog), scope_(owner) {
  if (replica_.relay_) {
    replica_.relay_->resume(scope_, offset, min_bytes);
  } else {
    last_replacement_ = catalog_.boot_time();
  }
}

io::Task<void> UploadReplica::Stream::write(ConstBytes bytes, std::uint64_t staged_size) {
  if (replica_.relay_) co_await replica_.relay_->write(bytes);
  if (!replica_.healthy()) replace_failed_relay(staged_size);
}

// The new peer catches up while the rest of the body arrives. Otherwise the client would have to wait for a complete
// copy after its last byte.
void UploadReplica::Stream::replace_failed_relay(std::uint64_t staged_size) {
  const io::BootTime now = catalog_.boot_time();
  const bool too_soon = last_replacement_ && now - *last_replacement_ < min_replacement_interval;
  if (replica_.superseded() || too_soon || failed_relays_.size() == max_replacements) return;
  last_replacement_ = now;
  io::NodeId failed_peer;
  if (replica_.relay_) {
    failed_peer = replica_.relay_->to();
    replica_.relay_->settle();
    failed_relays_.push_back(replica_.release());
  }
  replica_.begin(upload_, failed_peer);
  if (replica_.relay_) replica_.relay_->resume(scope_, staged_size, 1);
}

io::Task<void> UploadReplica::Stream::close() {
  if (replica_.relay_) replica_.relay_->settle();
  const io::InPhase phase(co_await io::current_context(), io::Phase::replica);
  co_await scope_.join();
}

void UploadReplica::begin(cluster::RelayedUpload upload, const io::NodeId& failed_peer) {
  relay_ = relays_->begin(std::move(upload), failed_peer);
}

io::Task<void> UploadReplica::catch_up(cluster::RelayedUpload upload, std::uint64_t size) {
  for (std::size_t attempt = 0; attempt < max_catch_up_attempts; ++attempt) {
    if (superseded() || (healthy() && relay_->has() == size)) co_return;
    if (!healthy()) begin(upload, relay_ ? relay_->to() : io::NodeId());
    if (!relay_) co_return;
    io::TaskContext& context = co_await io::current_context();
    const io::InPhase phase(context, io::Phase::replica);
    io::TaskScope scope(context);
    relay_->catch_up(scope, size);
    co_await scope.join();
  }
}

io::Task<void> UploadReplica::check() {
  if (const auto relay = relay_) co_await relay->check();
}

io::Task<void> UploadReplica::drop() {
  if (const auto relay = release()) co_await relay->drop();
}

}  // namespace hansa::registry
