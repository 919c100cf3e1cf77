#include "cluster/replication/blob_fetcher.h"

#include <optional>
#include <vector>

#include "cluster/replication/blob_wire.h"

namespace hansa::cluster {
namespace {

constexpr std::size_t max_batch_sources = 8;

// Returns 0 if the local view does not know the blob.
std::uint64_t known_size(catalog::Catalog& catalog, const oci::Digest& digest) {
  return catalog.read(&catalog::Snapshot::size_of, digest).value_or(0);
}

}  // namespace

// Supplies one blob from the replicas of the peers. A round tries each peer once.
class BlobFetcher::PeerOrigin final : public blob::BlobOrigin {
 public:
  PeerOrigin(BlobFetcher& owner, oci::Digest digest) : owner_(owner), digest_(digest) {}

  io::Task<Result<io::Semaphore::Permit>> admit() override;
  io::Task<Result<blob::Transfer>> open(blob::FetchStatus status) override;
  io::Task<Result<void>> recover(Error error, blob::FetchStatus status) override;
  void on_stored(blob::FetchStatus status) override;

 private:
  class RepairBody;

  BlobFetcher& owner_;
  const oci::Digest digest_;
  std::vector<io::NodeId> sources_;  // The peers that this round has yet to try. The first is the current one.
  bool peer_busy_ = false;           // A peer refused in this round because it was busy.
  int busy_rounds_ = 0;              // Such rounds in a row.
  std::string failures_;             // The errors of the peers in this round.
  std::uint64_t previous_size_ = 0;  // The bytes received before this round.
  bool needs_priority_ = false;      // RepairBody has ended the transfer, which is not a fault of the peer.
};

// Ends a transfer that was requested as a repair once a client waits for it, because pacing gives repairs only a
// small share. The fetch then requests the rest with the priority of a client.
class BlobFetcher::PeerOrigin::RepairBody final : public io::ByteSource {
 public:
  RepairBody(PeerOrigin& origin, std::shared_ptr<io::ByteSource> body, std::function<bool()> is_urgent)
      : origin_(origin), body_(std::move(body)), is_urgent_(std::move(is_urgent)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    origin_.needs_priority_ = is_urgent_();
    if (origin_.needs_priority_) co_return make_error(ErrorCode::disconnected, "a client now waits for the blob");
    co_return co_await body_->read(out);
  }

 private:
  PeerOrigin& origin_;
  const std::shared_ptr<io::ByteSource> body_;
  const std::function<bool()> is_urgent_;
};

// Separate limits ensure that manifests never queue behind layers, and clients never queue behind backfills (T8).
io::Task<Result<io::Semaphore::Permit>> BlobFetcher::PeerOrigin::admit() {
  // A backfill changes to the queue for clients when a client joins it.
  constexpr io::Duration check_interval = std::chrono::seconds(1);
  for (io::Duration waited = check_interval; !owner_.in_flight().is_urgent({.digest = digest_});
       waited += check_interval) {
    auto permit = co_await owner_.backfills_.take(check_interval);
    if (permit || permit.error().code == ErrorCode::cancelled || waited >= owner_.options_.local_queue_timeout)
      co_return permit;
  }
  // A digest that the local view does not know yet belongs to a manifest that a peer looked up, so it counts as small.
  const std::uint64_t size = known_size(owner_.ports_.catalog, digest_);
  io::Semaphore& fetches = size < owner_.options_.large_blob_size ? owner_.small_fetches_ : owner_.large_fetches_;
  co_return co_await fetches.take_in_turn();
}

io::Task<Result<blob::Transfer>> BlobFetcher::PeerOrigin::open(blob::FetchStatus status) {
  if (sources_.empty()) {
    peer_busy_ = false;
    failures_.clear();
    for (const auto& source : owner_.selector_.fetch_sources(digest_)) sources_.push_back(source.id);
  }
  if (sources_.empty()) co_return blob_unavailable(digest_, failures_);
  const wire::GetOptions get{.repair = !status.is_urgent()};
  auto response = co_await owner_.selector_.get(sources_, wire::encode_get_arguments(digest_, status.offset, get));
  if (!response) co_return blob::as_origin_error(response.error());
  HANSA_CO_TRY(const auto size, wire::decode_size(response->result));
  auto body = std::move(response->body);
  if (body == nullptr && size > status.offset) {
    co_return make_error(ErrorCode::disconnected, "the peer's response has no body");
  }
  if (get.repair && body != nullptr) body = std::make_shared<RepairBody>(*this, std::move(body), status.is_urgent);
  co_return blob::Transfer{.size = size, .body = std::move(body)};
}

io::Task<Result<void>> BlobFetcher::PeerOrigin::recover(Error error, blob::FetchStatus status) {
  if (std::exchange(needs_priority_, false)) co_return {};
  Logger& log = owner_.ports_.log;
  if (!sources_.empty()) {
    peer_busy_ = peer_busy_ || error.code == ErrorCode::too_many;
    append_failure(failures_, sources_.front(), error.message);
    if (error.code == ErrorCode::invalid) {
      log.error("a peer sent blob data that does not match the digest",
                {{"node", sources_.front().value()}, {"digest", digest_.text()}});
    }
    sources_.erase(sources_.begin());
  }
  if (!sources_.empty()) co_return {};
  // Keep the received bytes and continue for as long as each round adds some.
  const bool progressed = status.offset > std::exchange(previous_size_, status.offset);
  busy_rounds_ = progressed ? 0 : busy_rounds_ + 1;
  if (progressed || (peer_busy_ && busy_rounds_ < owner_.options_.max_busy_rounds))
    co_return co_await io::sleep_for(owner_.options_.retry_delay);
  Error failure = blob_unavailable(digest_, failures_);
  log.error("failed to fetch a blob from any peer", {{"digest", digest_.text()}, {"error", failure.message}});
  co_return failure;
}

void BlobFetcher::PeerOrigin::on_stored(blob::FetchStatus status) {
  ++owner_.fetched_blobs_;
  owner_.fetched_bytes_ += status.offset;
}

BlobFetcher::BlobFetcher(const ReplicationPorts& ports, const ReplicationOptions& options, PeerSelector& selector,
                         MemberChains& chains, SmallBlobClient& small_blobs, StagingRegistry& staging)
    : ports_(ports),
      options_(options),
      selector_(selector),
      chains_(chains),
      small_blobs_(small_blobs),
      store_(ports, staging),
      loader_(store_, ports.clock, {.stall_timeout = max_peer_read_time, .shares_small_blobs = true}),
      large_fetches_("fetching large blobs from peers", options.max_fetches),
      small_fetches_("fetching small blobs from peers", options.max_small_fetches),
      backfills_("backfilling blobs from peers", options.max_backfills),
      small_backfills_("storing small blobs from peers", options.max_backfills),
      backfill_limiter_(options.backfill_rate) {}

blob::Load BlobFetcher::load_of(const oci::Digest& digest, LocalReplica local, bool background) {
  blob::Load load{.key = {.digest = digest},
                  .trust = local == LocalReplica::usable ? blob::Trust::stored_copy : blob::Trust::own_download,
                  .background = background};
  load.origin_for_store = [this, digest] {
    auto throttle = [this](std::size_t bytes) { return backfill_limiter_.take(bytes, ports_.clock.monotonic()); };
    return chains_.wrap({.key = {.digest = digest},
                         .size = known_size(ports_.catalog, digest),
                         .store = &store_,
                         .throttle = std::move(throttle)},
                        std::make_unique<PeerOrigin>(*this, digest), {});
  };
  load.origin_for_memory = [this, digest](blob::Passage) { return std::make_unique<PeerOrigin>(*this, digest); };
  load.admit_to_memory = [this]() -> io::Task<Result<ResourceBudget::Handle>> { co_return streams_.reserve(1); };
  return load;
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> BlobFetcher::fetch(oci::Digest digest, LocalReplica local) {
  return loader_.open(load_of(digest, local, false), {.to_end = false});
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> BlobFetcher::stream(oci::Digest digest, LocalReplica local) {
  return loader_.open(load_of(digest, local, false), {});
}

io::Task<std::optional<std::string>> BlobFetcher::read_in_batch(oci::Digest digest, std::uint64_t size) {
  auto content = co_await ask_in_batch(digest, size);
  if (content && oci::Digest::compute(digest.algorithm(), as_bytes(*content)) != digest) content.reset();
  co_return content;
}

// The content is not verified.
io::Task<std::optional<std::string>> BlobFetcher::ask_in_batch(oci::Digest digest, std::uint64_t size) {
  if (size == 0 || size > max_small_blob_size) co_return std::nullopt;
  const auto sources = selector_.ranked_sources(digest, /*for_batch=*/true);
  // Only two members have a new blob. The reads that one peer cannot answer go to the next peer together.
  for (std::size_t i = 0; i < std::min(sources.likely, max_batch_sources); ++i) {
    const MemberState& source = sources.members[i];
    if (i > 0 && (!source.alive || ports_.members.avoids(source.id))) break;
    if (auto content = co_await small_blobs_.fetch(source.id, digest, size)) co_return content;
  }
  co_return std::nullopt;
}

// Returns false if the blob needs a fetch of its own, which tries all peers and reports their errors. A client that
// asks for the blob in the meantime does not wait for the batch, and fetches the few bytes again.
io::Task<Result<bool>> BlobFetcher::backfill_in_batch(oci::Digest digest) {
  const std::uint64_t size = known_size(ports_.catalog, digest);
  auto content = co_await ask_in_batch(digest, size);
  if (!content) co_return false;
  if (const auto delay = backfill_limiter_.take(size, ports_.clock.monotonic()); delay > io::Duration::zero()) {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(delay));
  }
  HANSA_CO_TRY(const auto permit, co_await small_backfills_.take(options_.local_queue_timeout));
  const auto stored = co_await ports_.blobs.put(std::move(digest), *std::move(content));
  if (!stored && stored.error().code == ErrorCode::invalid) co_return false;  // The content does not match the digest.
  if (!stored) co_return stored.error();
  ++fetched_blobs_;
  fetched_bytes_ += size;
  co_return true;
}

io::Task<Result<void>> BlobFetcher::backfill(oci::Digest digest) {
  auto info = co_await ports_.blobs.stat(digest);
  if (info) co_return {};
  // A file that cannot be examined is replaced like a missing one.
  const bool may_fetch = info.error().code == ErrorCode::not_found || info.error().code == ErrorCode::io;
  if (!may_fetch) co_return std::move(info).error();
  HANSA_CO_TRY(const bool stored, co_await backfill_in_batch(digest));
  if (stored) co_return {};
  const blob::Load load = load_of(digest, LocalReplica::usable, true);
  HANSA_CO_TRY(const auto result, co_await loader_.join(load, blob::WaitUntil::finished));
  if (result.uncached) co_return no_space_for_blob(digest);
  co_return {};
}

}  // namespace hansa::cluster
