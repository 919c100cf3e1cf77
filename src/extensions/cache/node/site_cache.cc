#include "extensions/cache/node/site_cache.h"

#include "base/io/wait.h"
#include "store/blob/fetch/deferred_reader.h"
#include "store/blob/fetch/pass_through.h"

namespace hansa::cache {
namespace {

// The bytes of an arriving blob count only for the repository, and the upstream, that they come from.
blob::FetchKey arrival_key(const Grant& grant) {
  return {grant.digest, "arriving " + grant.repository.text() + " " + grant.registry};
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

blob::FetchRequest SiteCache::fetch_request(const GrantedBlob& blob) {
  const blob::FetchKey key = key_of(blob);
  // A background fetch looks at the disk again, in case a download has just ended. A fetch that arriving blobs may join
  // must not do that.
  return {.key = key,
          .make_origin = [this, blob, key] { return make_origin(blob, {.key = key, .store = &disk_}); },
          .background = key.domain.empty()};
}

// ---- Clients ----------------------------------------------------------------------------------------------------

SiteCache::Opened SiteCache::open(GrantedBlob blob, Use use) {
  if (ports_.is_disk_hung()) co_return hung_disk_error();
  const auto deferred = std::make_shared<bool>(false);
  blob::OpenBlob attempt = [this, blob, use, deferred]() -> Opened {
    auto opened = co_await open_any(blob, use);
    if (opened || !*deferred || opened.error().code == ErrorCode::cancelled) co_return opened;
    // The response has begun, so the caller can no longer leave it to a store node.
    co_return co_await pass_on(blob, nullptr);
  };
  auto opening = use.to_end ? blob::open_or_defer(blob.grant.size, std::move(attempt)) : open_any(blob, use);
  HANSA_CO_TRY(auto reader, co_await std::move(opening));
  *deferred = true;
  if (reader->size() == blob.grant.size) co_return reader;
  co_return make_error(ErrorCode::unavailable, Subject::blob, "the blob has another size than the registry has stated");
}

SiteCache::Opened SiteCache::open_any(const GrantedBlob& blob, Use use) {
  if (!blob.arriving) {
    if (auto cached = co_await disk_.open(blob.grant.digest)) {
      ++ports_.counters.hits;
      co_return cached;
    }
  }
  // The rest of a blob from a distant offset would wait for all the bytes before it.
  if (use.offset > blob::max_lead_over_transfer && !fetcher_.in_flight().will_soon_reach(key_of(blob), use.offset)) {
    use.to_end = false;
  }
  if (blob.arriving && !use.to_end) {
    co_return make_error(ErrorCode::unavailable, Subject::blob, "the registry is still downloading the blob");
  }
  ++(owns(blob) ? ports_.counters.misses : ports_.counters.from_peers);
  Result<std::shared_ptr<blob::BlobReader>> opened =
      make_error(ErrorCode::out_of_space, Subject::blob, "this cache node cannot store the blob");
  if (disk_.accepts(blob.grant.size)) opened = co_await download(blob, use);
  if (opened || (opened.error().code != ErrorCode::out_of_space && opened.error().code != ErrorCode::io))
    co_return opened;
  // A broken disk has its own metric, and a larger cache would not help.
  if (!disk_.index().could_hold(blob.grant.size) ||
      (opened.error().code == ErrorCode::out_of_space && !disk_.is_paused())) {
    unstored_at_ = ports_.clock.monotonic();
    unstored_size_ = blob.grant.size;
  }
  // A part of a blob cannot be verified without a copy.
  if (!use.to_end || use.offset > 0) co_return opened;
  HANSA_CO_TRY(auto reservation, pass_throughs_.reserve(1));
  co_return co_await pass_on(blob, std::move(reservation));
}

SiteCache::Opened SiteCache::download(const GrantedBlob& blob, Use use) {
  blob::FetchRequest request = fetch_request(blob);
  if (blob.arriving) co_return co_await follow_arrival(std::move(request));
  if (use.to_end) co_return co_await fetcher_.stream(std::move(request));
  if (blob.grant.size <= max_awaited_bytes) {
    co_return co_await io::with_deadline(range_wait, fetcher_.fetch(std::move(request)));
  }
  fetcher_.prefetch(std::move(request));
  co_return make_error(ErrorCode::unavailable, Subject::blob, "this cache node is still downloading the blob");
}

std::uint64_t SiteCache::unstored_size() const {
  return ports_.clock.monotonic() - unstored_at_.load() < unstored_memory ? unstored_size_.load() : 0;
}

// Forwards the blob to the next node from memory, while the client reads it.
SiteCache::Opened SiteCache::pass_on(const GrantedBlob& blob, ResourceBudget::Handle reservation) {
  auto origin = make_origin(blob, {.key = key_of(blob), .window = chains_.new_window(blob.grant.size)});
  return blob::pass_through(std::move(origin), blob.grant.digest, transfer_stall_timeout, std::move(reservation));
}

// Fetcher::stream() is not used, because after a failed download it accepts any copy on the disk.
SiteCache::Opened SiteCache::follow_arrival(blob::FetchRequest request) {
  HANSA_CO_TRY(auto first, co_await fetcher_.join(request, blob::WaitUntil::first_bytes));
  if (first.partial) {
    if (auto staged = co_await disk_.read_staged(first.partial->staged_id())) {
      co_return std::make_shared<blob::PartialBlobReader>(std::move(first.partial), *std::move(staged));
    }
    HANSA_CO_RETURN_IF_ERROR(co_await first.partial->wait_for_releasable(first.partial->size()));
    if (!first.partial->is_verified()) co_return make_error(ErrorCode::unavailable, "the download has failed");
  }
  co_return co_await disk_.open(request.key.digest);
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
  if (!disk_.accepts(blob.grant.size)) co_return {};
  auto first = co_await fetcher_.join(fetch_request(blob), blob::WaitUntil::first_bytes);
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
