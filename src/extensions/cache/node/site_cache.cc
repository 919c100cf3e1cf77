#include "extensions/cache/node/site_cache.h"

#include "base/io/wait.h"
#include "store/blob/fetch/deferred_reader.h"

namespace hansa::cache {
namespace {

// The bytes of an arriving blob count only for the repository, and the upstream, that they come from.
blob::FetchKey arrival_key(const Grant& grant) {
  return {grant.digest, "arriving " + grant.repository.text() + " " + grant.registry};
}

// So far only an upstream claims that the repository has an arriving blob.
blob::Trust trust_in(const GrantedBlob& blob) {
  return blob.arriving ? blob::Trust::own_download : blob::Trust::stored_copy;
}

// A client then gets the blob from a store node, and another cache node uses the next owner.
Error hung_disk_error() {
  return make_error(ErrorCode::unavailable, Subject::blob, "the disk of this cache node does not respond");
}

}  // namespace

// A download that began while the blob was arriving serves later clients too.
blob::FetchKey SiteCache::key_of(const GrantedBlob& blob) const {
  blob::FetchKey key = arrival_key(blob.grant);
  if (!blob.arriving && !chains_.is_receiving(key)) key.domain.clear();
  return key;
}

std::unique_ptr<blob::BlobOrigin> SiteCache::make_origin(const GrantedBlob& blob, chain::ChainOrigin::Options options) {
  options.group = std::make_shared<SiteGroup>(ports_, blob);
  options.size = blob.grant.size;
  io::Semaphore& permits = (owns(blob) ? store_fills_ : peer_fills_).of(blob.grant.size);
  return std::make_unique<chain::ChainOrigin>(chains_, std::move(options),
                                              std::make_unique<StoreOrigin>(ports_, permits, blob));
}

blob::Load SiteCache::load_of(const GrantedBlob& blob) {
  const blob::FetchKey key = key_of(blob);
  // A background load looks at the disk again, in case a download has just ended. A download that arriving blobs may
  // join must not do that.
  blob::Load load{.key = key, .trust = trust_in(blob), .background = key.domain.empty()};
  if (disk_.accepts(blob.grant.size)) {
    load.origin_for_store = [this, blob, key] { return make_origin(blob, {.key = key, .store = &disk_}); };
  }
  load.origin_for_memory = [this, blob](blob::Passage passage) {
    return make_origin(
        blob, {.key = key_of(blob), .window = passage.resumes ? nullptr : chains_.new_window(blob.grant.size)});
  };
  load.admit_to_memory = [this]() -> io::Task<Result<ResourceBudget::Handle>> { co_return pass_throughs_.reserve(1); };
  load.on_unstored = std::bind_front(&SiteCache::note_unstored, this, blob.grant.size);
  return load;
}

// A broken disk has its own metric, and a larger cache would not help.
void SiteCache::note_unstored(std::uint64_t size, const Error& error) {
  if (disk_.index().could_hold(size) && (error.code != ErrorCode::out_of_space || disk_.is_paused())) return;
  unstored_at_ = ports_.clock.monotonic();
  unstored_size_ = size;
}

std::uint64_t SiteCache::unstored_size() const {
  return ports_.clock.monotonic() - unstored_at_.load() < unstored_memory ? unstored_size_.load() : 0;
}

// ---- Clients ----------------------------------------------------------------------------------------------------

SiteCache::Opened SiteCache::open(GrantedBlob blob, blob::Reading reading) {
  if (ports_.is_disk_hung()) co_return hung_disk_error();
  const auto deferred = std::make_shared<bool>(false);
  blob::OpenBlob attempt = [this, blob, reading, deferred]() -> Opened {
    auto opened = co_await open_any(blob, reading);
    if (opened || !*deferred || opened.error().code == ErrorCode::cancelled) co_return opened;
    // The response has begun, so the caller can no longer leave it to a store node.
    blob::Load load = load_of(blob);
    load.admit_to_memory = nullptr;
    co_return co_await loader_.pass(std::move(load), {});
  };
  auto opening = reading.to_end ? blob::open_or_defer(blob.grant.size, std::move(attempt)) : open_any(blob, reading);
  HANSA_CO_TRY(auto reader, co_await std::move(opening));
  *deferred = true;
  if (reader->size() == blob.grant.size) co_return reader;
  co_return make_error(ErrorCode::unavailable, Subject::blob, "the blob has another size than the registry has stated");
}

// A store node serves a range that would wait long for the download.
SiteCache::Opened SiteCache::open_any(const GrantedBlob& blob, blob::Reading reading) {
  if (auto cached = co_await loader_.open_stored(blob.grant.digest, trust_in(blob))) {
    ++ports_.counters.hits;
    co_return cached;
  }
  blob::Load load = load_of(blob);
  if (reading.offset > blob::max_lead_over_transfer && !loader_.in_flight().will_soon_reach(load.key, reading.offset)) {
    reading.to_end = false;
  }
  if (blob.arriving && !reading.to_end) {
    co_return make_error(ErrorCode::unavailable, Subject::blob, "the registry is still downloading the blob");
  }
  ++(owns(blob) ? ports_.counters.misses : ports_.counters.from_peers);
  if (reading.to_end || !load.origin_for_store) co_return co_await loader_.open(std::move(load), reading);
  if (blob.grant.size <= max_awaited_bytes) {
    co_return co_await io::with_deadline(range_wait, loader_.open(std::move(load), reading));
  }
  loader_.prefetch(load);
  co_return make_error(ErrorCode::unavailable, Subject::blob, "this cache node is still downloading the blob");
}

// ---- Other cache nodes ------------------------------------------------------------------------------------------

// The key comes from this node's own check of the grant, so the other node cannot choose whose bytes it gets.
io::Task<Result<chain::Reply>> SiteCache::answer(GrantedBlob blob, ChainCall call) {
  if (ports_.is_disk_hung()) co_return hung_disk_error();
  std::optional<blob::FetchResult> joined;
  chain::Supplier supplier{.open = [&] { return open_for_peer(blob, joined); },
                           .fetch = [&] { return fetch_for_peer(blob, joined); }};
  HANSA_CO_TRY(auto reply, co_await chains_.answer(key_of(blob), ports_.site.self().url(), std::move(call.from),
                                                   std::move(call.request), std::move(supplier)));
  if (reply.size) ++(reply.stored && !joined ? ports_.counters.hits : ports_.counters.misses);
  co_return reply;
}

// A failure is not passed on, because the other node may have more space or reach another store node.
io::Task<Result<void>> SiteCache::fetch_for_peer(const GrantedBlob& blob, std::optional<blob::FetchResult>& joined) {
  const blob::Load load = load_of(blob);
  if (!load.origin_for_store) co_return {};
  auto first = co_await loader_.join(load, blob::WaitUntil::first_bytes);
  if (!first && first.error().code == ErrorCode::cancelled) co_return std::move(first).error();
  if (first) joined = *std::move(first);
  co_return {};
}

// The copy of an arriving blob counts only if this request has seen its download succeed.
SiteCache::Opened SiteCache::open_for_peer(const GrantedBlob& blob, const std::optional<blob::FetchResult>& joined) {
  if (blob.arriving && !(joined && (!joined->partial || joined->partial->is_verified()))) {
    co_return make_error(ErrorCode::not_found, Subject::blob, "the registry is still downloading the blob");
  }
  co_return co_await disk_.open(blob.grant.digest);
}

}  // namespace hansa::cache
