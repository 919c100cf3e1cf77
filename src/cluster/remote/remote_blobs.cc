#include "cluster/remote/remote_blobs.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/io/wait.h"
#include "catalog/jobs/runner.h"
#include "cluster/remote/copy_source.h"
#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/blob_wire.h"
#include "store/blob/store.h"

namespace hansa::cluster {
namespace {

constexpr io::Duration copy_maintenance_interval = std::chrono::seconds(1);
// This much of a copy is verified before it is used, so that damage at its start leads to a replica, not an error.
constexpr std::uint64_t verified_copy_prefix = 1 * MiB;

}  // namespace

// Supplies a blob from a ReplicaReader, which already tries every member.
class RemoteBlobs::Origin final : public blob::BlobOrigin {
 public:
  Origin(RemoteBlobs& owner, oci::Digest digest, io::Semaphore& fills)
      : owner_(owner), digest_(digest), fills_(fills) {}

  io::Task<Result<io::Semaphore::Permit>> admit() override { return fills_.take_in_turn(); }
  io::Task<Result<blob::Transfer>> open(blob::FetchStatus status) override {
    const ReplicaReader::Request request{.digest = digest_, .offset = status.offset};
    HANSA_CO_TRY(auto reader, co_await ReplicaReader::open(owner_.replicas_, request));
    const std::uint64_t size = reader->size();
    auto needs_stripes = [&owner = owner_, digest = digest_, size] { return owner.needs_stripes(digest, size); };
    co_return blob::Transfer{.size = size,
                             .body = std::make_shared<CopySource>(owner_.replicas_, digest_, std::move(reader),
                                                                  status.offset, std::move(needs_stripes))};
  }
  io::Task<Result<void>> recover(Error error, blob::FetchStatus status) override {
    // The next open() shows whether the members are away, which the transfer outlasts.
    if (error.code == ErrorCode::unavailable && status.offset > std::exchange(failed_offset_, status.offset))
      co_return {};
    owner_.ports_.cache.log.error("failed to fetch a blob from any peer",
                                  {{"digest", digest_.text()}, {"error", error.message}});
    if (error.code == ErrorCode::unavailable) co_return error;
    co_return blob_unavailable(digest_, ": " + error.message);
  }

 private:
  RemoteBlobs& owner_;
  const oci::Digest digest_;
  io::Semaphore& fills_;
  std::uint64_t failed_offset_ = 0;
};

RemoteBlobs::RemoteBlobs(Ports ports, Options options)
    : ports_(ports),
      options_(std::move(options)),
      replicas_{.selector = ports.selector, .options = {}},
      cache_(ports.cache, options_.directory,
             {.max_bytes = options_.copies.max_bytes,
              .reserved_bytes = options_.min_free_space,
              .verify_every = options_.verify_every}),
      loader_(cache_, ports.cache.clock, {.stall_timeout = max_peer_read_time}),
      large_fills_("copying large blobs from peers", replicas_.options.max_fetches),
      small_fills_("copying small blobs from peers", replicas_.options.max_small_fetches) {}

void RemoteBlobs::run(io::TaskScope& scope) {
  ports_.chains.add_copies(cache_);
  loader_.run(scope);
  scope.spawn("maintain extra copies", maintain_copies());
}

bool RemoteBlobs::is_remote(const oci::Digest& digest) {
  const auto placement = ports_.selector.placement();
  if (!placement || !(*placement)->is_partial()) return false;
  const auto members = ports_.members.members();
  const MemberState* self = members.find(ports_.members.self());
  return (self != nullptr && self->load.full) || !(*placement)->assigns(ports_.members.self().value(), digest);
}

io::Task<void> RemoteBlobs::maintain_copies() {
  // The copies of an earlier process must expire even if the cluster has returned to `replicas: all`.
  auto exists = [this] { return ports_.cache.disk.info(options_.directory).has_value(); };
  const bool has_copies = co_await io::blocking(io::Pool::disk, std::move(exists));
  while (!has_copies) {
    const auto placement = ports_.selector.placement();
    if (placement && (*placement)->is_partial()) break;
    if (!co_await io::sleep_for(copy_maintenance_interval)) co_return;
  }
  co_await cache_.load();
  loaded_ = true;
  const io::Duration idle_period = options_.copies.idle_time / 2;
  io::MonotonicTime evicted_at = ports_.cache.clock.monotonic() + -idle_period;
  const auto round = [&](jobs::Round&) -> io::Task<Result<void>> {
    if (cache_.index().files() == 0) co_return {};
    co_await cache_.free_disk();
    if (ports_.cache.clock.monotonic() - evicted_at < idle_period) co_return {};
    evicted_at = ports_.cache.clock.monotonic();
    co_await cache_.evict_idle();
    co_return {};
  };
  const jobs::Schedule schedule{.job = jobs::named("evict-extra-copies"),
                                .period = std::min(copy_maintenance_interval, idle_period),
                                .failure = "failed to evict extra copies"};
  co_await jobs::run(ports_.catalog, ports_.cache.log, schedule, round);
}

io::Task<RemoteBlobs::Opened> RemoteBlobs::open(Read read) {
  if (auto copy = co_await open_copy(read)) co_return copy;
  const std::uint64_t bytes = std::min(read.length, read.size - std::min(read.size, read.offset));
  const bool large = read.size >= replicas_.options.large_blob_size;
  const bool streams = large && read.may_stream;
  blob::Load load = load_of(read);
  const bool copies = load.origin_for_store != nullptr;
  const bool follows_copy = read.continues_pull() && loader_.in_flight().will_soon_reach(load.key, read.offset);
  if (copies ? read.is_whole() || !large || follows_copy : streams && read.is_whole()) {
    if (copies && large && read.is_whole()) {
      whole_demand_.add(read.digest, bytes, read.size, ports_.cache.clock.monotonic());
    }
    // A small blob is verified before its first byte is sent.
    auto opened = co_await loader_.open(std::move(load), {.to_end = streams, .offset = read.offset});
    if (opened || !copies || opened.error().code == ErrorCode::cancelled) co_return opened;
  } else if (copies && !read.continues_pull() &&
             range_demand_.add(read.digest, bytes, read.size, ports_.cache.clock.monotonic()) >= 1) {
    loader_.prefetch(load);
  }
  co_return co_await open_replica(read);
}

// On links that clients fill, a chain is as slow as its most crowded connection. Reading stripes from the replicas is
// then faster, as long as a replica sends fewer copies to members than a member sends to its clients.
bool RemoteBlobs::needs_stripes(const oci::Digest& digest, std::uint64_t size) {
  const double pulls = whole_demand_.add(digest, 0, size, ports_.cache.clock.monotonic());
  if (pulls <= 1 || !ports_.heartbeats.is_any_link_full()) return false;
  const auto placement = ports_.selector.placement().value_or(nullptr);
  const std::size_t replicas = placement ? placement->members_of(digest).size() : 1;
  return pulls * static_cast<double>(replicas) >= static_cast<double>(ports_.members.members().size());
}

io::Task<RemoteBlobs::Opened> RemoteBlobs::open_replica(Read read) {
  HANSA_CO_TRY(auto place, co_await passing_.take(std::min(read.length, read.size), read.client));
  // A response without a body needs only the size, so it requests one byte.
  const ReplicaReader::Request request{.digest = read.digest,
                                       .offset = read.offset,
                                       .length = std::max<std::uint64_t>(read.length, 1),
                                       .place = std::move(place)};
  auto opened = co_await ReplicaReader::open(replicas_, request);
  if (!opened) replica_seen_at_.drop(read.digest);
  if (!opened || read.offset > 0 || read.length < (*opened)->size()) co_return opened;
  co_return blob::verify_in_order(read.digest, *std::move(opened));
}

io::Task<RemoteBlobs::Opened> RemoteBlobs::open_copy(Read read) {
  HANSA_CO_TRY(auto copy, co_await cache_.open(read.digest));
  HANSA_CO_RETURN_IF_ERROR(co_await copy->verify(read.offset, std::min(read.length, verified_copy_prefix)));
  co_return copy;
}

// Separate limits ensure that manifests are never kept from the cache by layers (T8).
blob::Load RemoteBlobs::load_of(const Read& read) {
  const blob::FetchKey key{.digest = read.digest};
  const std::uint64_t size = read.size;
  blob::Load load{.key = key, .trust = blob::Trust::stored_copy};
  if (loaded_ && read.length > 0 && cache_.accepts(size)) {
    load.origin_for_store = [this, key, size] {
      io::Semaphore& fills = size >= replicas_.options.large_blob_size ? large_fills_ : small_fills_;
      auto is_crowded = [this, key, size] { return needs_stripes(key.digest, size); };
      return ports_.chains.wrap({.key = key, .size = size, .store = &cache_},
                                std::make_unique<Origin>(*this, key.digest, fills),
                                {.received = &replicas_.received_bytes, .prefers_replicas = std::move(is_crowded)});
    };
  }
  load.origin_for_memory = [this, key, size](blob::Passage passage) {
    return ports_.chains.wrap(
        {.key = key, .size = size, .window = passage.resumes ? nullptr : ports_.chains.new_window(size)},
        std::make_unique<Origin>(*this, key.digest, large_fills_), {.received = &replicas_.received_bytes});
  };
  load.admit_to_memory = [this, size, client = read.client]() -> io::Task<Result<ResourceBudget::Handle>> {
    co_return co_await passing_.take(size, client);
  };
  return load;
}

io::Task<Result<bool>> RemoteBlobs::has_replica(oci::Digest digest) {
  const io::BootTime now = ports_.cache.clock.boot();
  const auto seen = replica_seen_at_.find(digest);
  // A member that is down may be the one that gave the answer.
  const bool all_alive = std::ranges::all_of(ports_.members.members(), &MemberState::alive);
  if (seen && all_alive && now - *seen < replica_answer_lifetime) co_return true;
  const ReplicaReader::Request first_byte{.digest = digest, .length = wire::probe_length};
  const auto found = co_await ReplicaReader::open(replicas_, first_byte);
  if (!found && found.error().code == ErrorCode::cancelled) co_return found.error();
  if (found) replica_seen_at_.put(digest, std::make_shared<io::BootTime>(now), 1);
  co_return found.has_value();
}

io::Task<Result<bool>> RemoteBlobs::all_peers_lack(oci::Digest digest) {
  std::vector<io::NodeId> peers;
  for (const MemberState& member : ports_.members.members()) {
    if (member.id == ports_.members.self() || member.record.state == catalog::NodeState::gone) continue;
    if (!member.alive) co_return false;
    peers.push_back(member.id);
  }
  HANSA_CO_TRY(const bool found, co_await has_replica(digest));  // It asks the likely members first.
  if (found) co_return false;
  const std::string probe = wire::encode_get_arguments(digest, 0, {.length = wire::probe_length});
  for (const io::NodeId& peer : peers) {
    std::vector<io::NodeId> source{peer};
    const auto answer = co_await ports_.selector.get(source, probe);
    if (answer) co_return false;
    if (answer.error().code != ErrorCode::not_found) co_return answer.error();
  }
  co_return true;
}

}  // namespace hansa::cluster
