#include "extensions/mirror/blobs/blob_loader.h"

#include <algorithm>
#include <optional>

#include "base/io/wait.h"
#include "catalog/internal_repository.h"
#include "catalog/plan/plan_eviction.h"
#include "catalog/records/key_names.h"
#include "registry/plane/space_requests.h"
#include "store/blob/chain/chain_origin.h"
#include "store/blob/fetch/origin_outage.h"
#include "store/blob/store.h"

namespace hansa::mirror {
namespace {

constexpr std::size_t max_downloads = 256;  // Per queue_of(). Each has a buffer of blob::transfer_buffer_size.
// The space for a larger blob is checked before the upstream is asked.
constexpr std::uint64_t max_unchecked_size = 1 * MiB;
constexpr io::Duration max_capacity_wait = std::chrono::milliseconds(500);
constexpr std::size_t staged_id_bytes = 16;
// A verified download waits this long for an outage of the metadata to end, and tries again at this interval.
constexpr io::Duration max_link_delay = std::chrono::seconds(30);
constexpr io::Duration link_retry_interval = std::chrono::seconds(1);
// The second replica waits at least this long for the other members of the blob's chain.
constexpr io::Duration min_wait_for_receivers = std::chrono::seconds(5);

bool may_be_metadata_outage(const Error& error) {
  return error.code == ErrorCode::unavailable || error.code == ErrorCode::ambiguous || error.code == ErrorCode::timeout;
}

// Returns the mount that would give the repository a stored copy to which it may be entitled.
Result<std::optional<catalog::Mount>> find_reusable(catalog::Snapshot& view, const Ports& ports,
                                                    const BlobRequest& request) {
  const MirroredRepository& target = request.target;
  HANSA_TRY(const auto sources, view.repositories_with_blob(request.digest, registry::max_mount_candidates));
  for (const oci::RepositoryName& source : sources) {
    if (catalog::is_internal(source)) continue;
    if (source == target.local || !ports.plane.shares_store(source, target.local)) continue;
    HANSA_TRY(const auto blob, view.blob(source, request.digest));
    if (!blob || request.size.value_or(blob->size) != blob->size) continue;
    HANSA_TRY(const auto link, view.link(source, request.digest));
    const bool same_upstream = link && !link->record.gone && link->record.upstream == target.client().identity();
    if (!same_upstream) {
      // The configuration does not decide inside a namespace.
      HANSA_TRY(const auto name_space,
                view.mod_of(catalog::key_name::name_space + std::string(auth::namespace_of(source))));
      if (name_space != 0 || !ports.is_public || !ports.is_public(source)) continue;
    }
    return std::optional(catalog::Mount{.repository = target.local,
                                        .from = source,
                                        .digest = request.digest,
                                        .upstream = same_upstream ? link->record.upstream : std::string()});
  }
  return std::optional<catalog::Mount>();
}

io::Task<Result<bool>> is_stored(const Ports& ports, const BlobRequest& request) {
  HANSA_CO_TRY(const auto state, ports.catalog.read(&catalog::Snapshot::blob, request.target.local, request.digest));
  if (!state) co_return false;
  co_return co_await ports.plane.is_available(request.target.local, request.digest);
}

// Succeeds if the upstream repository says that it has the blob.
io::Task<Result<void>> confirm_at_upstream(const BlobRequest& request) {
  upstream::Source source = request.target.source;
  source.background = false;  // A client may join at any time.
  HANSA_CO_RETURN_IF_ERROR(co_await request.target.client().head_blob(std::move(source), request.digest));
  co_return {};
}

// Supplies a blob from the local cache to BlobLoader::store_from(), which does not call admit().
class CachedOrigin final : public blob::BlobOrigin {
 public:
  explicit CachedOrigin(std::shared_ptr<blob::BlobReader> reader) : reader_(std::move(reader)) {}
  io::Task<Result<io::Semaphore::Permit>> admit() override { co_return make_error(ErrorCode::internal, "not a fetch"); }
  io::Task<Result<blob::Transfer>> open(blob::FetchStatus status) override {
    co_return blob::Transfer{.size = reader_->size(),
                             .body = std::make_shared<blob::ReaderBody>(reader_, status.offset)};
  }
  io::Task<Result<void>> recover(Error error, blob::FetchStatus) override { co_return error; }

 private:
  const std::shared_ptr<blob::BlobReader> reader_;
};

io::Task<Result<registry::StoredBlob>> fill_staged(registry::BlobPlane& plane, registry::StagedContent& staged,
                                                   const oci::Digest& digest, blob::BlobOrigin& origin) {
  const auto status = [&staged] { return blob::FetchStatus{.offset = staged.size(), .is_urgent = nullptr}; };
  while (true) {
    auto transfer = co_await origin.open(status());
    Result<void> appended = transfer ? Result<void>{} : transfer.error();
    if (transfer && transfer->body) {
      const auto body = std::move(transfer->body);
      appended = co_await staged.append(*body, {.final_digest = digest});
    }
    if (appended) break;
    if (!staged.usable()) co_return appended.error();
    HANSA_CO_RETURN_IF_ERROR(co_await origin.recover(appended.error(), status()));
  }
  auto stored = co_await plane.store(staged, digest);
  if (!stored && stored.error().code == ErrorCode::invalid)
    HANSA_CO_RETURN_IF_ERROR(co_await origin.recover(stored.error(), {}));
  co_return stored;
}

}  // namespace

// Other members read the download from `window`, or from the staged file if that is null.
std::unique_ptr<blob::BlobOrigin> BlobLoader::make_origin(const Attempt& attempt,
                                                          std::shared_ptr<chain::DownloadWindow> window) {
  const BlobRequest& request = attempt.request;
  std::shared_ptr<const std::atomic<bool>> urgent(attempt.arrival, &attempt.arrival->urgent);
  const std::string pool = queue_of(request, owners_.before_self(request.digest).size());
  io::Semaphore& permits =
      downloads_.try_emplace(pool, "downloading blobs from an upstream", max_downloads).first->second;
  blob::FetchStore* const store = window ? nullptr : &context_.ports.plane.fetch_store();
  return std::make_unique<chain::ChainOrigin>(
      context_.chains,
      chain::ChainOrigin::Options{.key = arrival_key(request),
                                  .group = owners_.group(request, attempt.report),
                                  .size = request.size,
                                  .store = store,
                                  .window = std::move(window),
                                  .has_client = [urgent] { return urgent->load(); }},
      std::make_unique<UpstreamOrigin>(UpstreamOrigin::Dependencies{context_, &permits}, request, urgent,
                                       attempt.report));
}

io::Task<Result<void>> BlobLoader::load(BlobRequest request, std::shared_ptr<Arrival> arrival) {
  HANSA_CO_TRY(const bool reused, co_await reuse_stored(request));
  if (reused) co_return {};
  const Attempt attempt{.request = request, .arrival = arrival, .began = context_.ports.clock.monotonic()};
  const blob::FetchKey key{
      request.digest, request.target.client().identity() + (request.separate ? joined(request.target.source.via) : "")};
  bool just_arrived = false;
  if (unlinked_.contains(key)) just_arrived = (co_await confirm_at_upstream(request)).has_value();
  if (!just_arrived) {
    auto downloaded = co_await download_if_it_fits(attempt, key);
    if (!downloaded && is_store_failure(downloaded.error())) {
      if (!context_.ports.plane.traits().keeps_fetched) co_return co_await load_past_cache(attempt);
      downloaded = co_await download_after_eviction(attempt, key);
    }
    if (!downloaded) co_return downloaded;
  }
  arrival->set_verified();
  ++unlinked_[key];
  auto linked = co_await link_downloaded(attempt);
  // A stored file proves nothing to a later attempt, which would therefore download the blob again.
  const io::MonotonicTime give_up_at = context_.ports.clock.monotonic() + max_link_delay;
  // The first commits after an outage may fail too. If the metadata can be read, two more attempts are enough.
  for (int left = 2; !linked && may_be_metadata_outage(linked.error()) && left > 0;) {
    if (context_.ports.clock.monotonic() >= give_up_at) break;
    if (!co_await io::sleep_for(link_retry_interval)) break;
    if (!co_await context_.ports.catalog.barrier()) continue;
    --left;
    linked = co_await link_downloaded(attempt);
  }
  if (--unlinked_[key] == 0) unlinked_.erase(key);
  if (!linked && linked.error().code == ErrorCode::out_of_space && context_.ports.space != nullptr) {
    // No peer has taken a replica. The file would otherwise occupy this disk until the next garbage collection.
    const catalog::Planner plan = [&request](const catalog::Planning& planning) {
      return catalog::plan_end_receipts(planning, {&request.digest, 1});
    };
    HANSA_CO_RETURN_IF_ERROR(co_await context_.ports.catalog.submit(plan));
  }
  co_return linked;
}

io::Task<Result<void>> BlobLoader::check_local_space(const BlobRequest& request, const blob::FetchKey& key) {
  const std::uint64_t size = request.size.value_or(0);
  if (size <= max_unchecked_size || bytes_.in_flight().find_partial(key)) co_return {};
  registry::SpaceRequests* const space = context_.ports.space;
  // A running download cannot be evicted, so those that run together leave a third of the space to pushes.
  if (space != nullptr && arriving_bytes_ > size) {
    if (!co_await space->could_hold(arriving_bytes_ / 2 * 3, max_capacity_wait)) {
      co_return make_error(ErrorCode::out_of_space, Subject::blob, "other downloads occupy the disk");
    }
  }
  blob::FetchStore& local = context_.ports.plane.fetch_store();
  const auto id = local.new_staged_id();
  HANSA_CO_TRY(auto probe, co_await local.create_staged(*id, request.digest.algorithm()));
  const auto fits = co_await probe->check_space(size);
  co_await local.discard(std::move(probe), *id);
  co_return fits;
}

io::Task<Result<void>> BlobLoader::download_if_it_fits(const Attempt& attempt, const blob::FetchKey& key) {
  const std::uint64_t size = attempt.request.size.value_or(0);
  arriving_bytes_ += size;
  auto done = co_await check_local_space(attempt.request, key);
  if (done) done = co_await download(attempt, key, true);
  arriving_bytes_ -= size;
  co_return done;
}

// Clients get the blob from the upstream meanwhile, so this may wait as long as a push does.
io::Task<Result<void>> BlobLoader::download_after_eviction(const Attempt& attempt, const blob::FetchKey& key) {
  attempt.arrival->set_passing(attempt.size(), nullptr);
  HANSA_CO_TRY(const auto turn, co_await second_attempts_.take(attempt.request.target.upstream->settings.sync_timeout));
  HANSA_CO_RETURN_IF_ERROR(co_await context_.ports.plane.check_space(attempt.size().value_or(0)));
  co_return co_await download(attempt, key, true);
}

io::Task<Result<bool>> BlobLoader::reuse_stored(const BlobRequest& request) {
  const Ports& ports = context_.ports;
  HANSA_CO_RETURN_IF_ERROR(co_await ports.catalog.barrier());
  HANSA_CO_TRY(const bool stored, co_await is_stored(ports, request));
  if (stored) co_return true;
  HANSA_CO_TRY(const auto mount, ports.catalog.read(find_reusable, ports, request));
  if (!mount) co_return false;
  HANSA_CO_TRY(const bool available, co_await ports.plane.is_available(mount->from, request.digest));
  if (!available) co_return false;
  if (!co_await confirm_at_upstream(request)) co_return false;
  catalog::Planner plan = [change = *mount](const catalog::Planning& planning) { return plan_mount(planning, change); };
  const auto mounted = co_await ports.catalog.submit(std::move(plan));
  if (!mounted && mounted.error().code != ErrorCode::not_found) co_return mounted.error();
  co_return mounted.has_value();
}

io::Task<Result<void>> BlobLoader::download(const Attempt& attempt, blob::FetchKey key, bool may_follow) {
  const auto led = std::make_shared<bool>(false);
  const blob::Load fetch{.key = key, .trust = blob::Trust::own_download, .origin_for_store = [this, attempt, led] {
                           *led = true;
                           return make_origin(attempt, nullptr);
                         }};
  const auto first = co_await bytes_.join(fetch, blob::WaitUntil::first_bytes);
  if (!first && first.error().code == ErrorCode::cancelled) co_return first.error();
  if (!*led && may_follow) {
    // The download may be that of another repository, whose upstream repository has other content.
    const bool fits =
        first && (!first->partial || attempt.request.size.value_or(first->partial->size()) == first->partial->size());
    bool confirmed = false;
    if (fits) confirmed = (co_await confirm_at_upstream(attempt.request)).has_value();
    if (!confirmed) {
      key.domain += " for " + attempt.request.target.local.text();
      co_return co_await download(attempt, std::move(key), false);
    }
  }
  if (!first) co_return first.error();
  if (!first->partial) co_return {};
  attempt.arrival->set_arriving(first->partial);
  // The fetch runs on this executor, so it cannot end between this check and the join.
  if (bytes_.in_flight().find_partial(key) == first->partial) {
    // After wrong bytes from another member, the fetch starts over.
    HANSA_CO_RETURN_IF_ERROR(co_await bytes_.join(fetch, blob::WaitUntil::finished));
    co_return {};
  }
  if (first->partial->is_verified()) co_return {};
  // The origin reports all failures but those of the local store.
  co_return attempt.report->error.value_or(
      make_error(*led ? ErrorCode::io : ErrorCode::unavailable, Subject::blob,
                 "the download of " + key.digest.text() + " from " + attempt.request.target.name() + " failed"));
}

io::Task<Result<void>> BlobLoader::link_downloaded(const Attempt& attempt) {
  const BlobRequest& request = attempt.request;
  registry::BlobPlane& plane = context_.ports.plane;
  // An open file stays readable if the cache evicts it.
  auto reader = co_await plane.fetch_store().open(request.digest);
  // The owner commits the link. If it dies first, the verified copy here saves a second download.
  if (attempt.report->from_peer) {
    if ((co_await owners_.store(request)).value_or(false)) co_return {};
  }
  if (!reader) {
    co_return make_error(ErrorCode::unavailable, Subject::blob,
                         "cannot read the download of " + request.digest.text() + ": " + reader.error().message);
  }
  if (!plane.traits().keeps_fetched) {
    CachedOrigin origin(*std::move(reader));
    co_return co_await store_from(request, origin);
  }
  // A member that is still receiving the blob would be sent a second copy, which competes with the chain for the links.
  // That copy might take as long as the download did.
  if (const auto group = owners_.group(request, attempt.report)) {
    const io::Duration limit = std::max(min_wait_for_receivers, context_.ports.clock.monotonic() - attempt.began);
    const std::uint64_t size = (*reader)->size();
    HANSA_CO_RETURN_IF_ERROR(co_await context_.chains.await_receivers(arrival_key(request), group, size, limit));
  }
  registry::StoredBlob local{.digest = request.digest, .size = (*reader)->size(), .where = {}};
  HANSA_CO_TRY(auto stored, co_await plane.renew(std::move(local)));
  co_return co_await plane.link(request.target.local, std::move(stored), request.target.client().identity());
}

// The blob goes straight to the bucket, and clients follow the download of the member that owns it.
io::Task<Result<void>> BlobLoader::load_past_cache(const Attempt& attempt) {
  if (!owners_.before_self(attempt.request.digest).empty()) {
    attempt.arrival->set_passing(attempt.size(), nullptr);
    HANSA_CO_TRY(const bool elsewhere, co_await owners_.store(attempt.request));
    if (elsewhere) co_return {};
  }
  const auto window = std::make_shared<chain::DownloadWindow>(context_.ports.clock, chain::DownloadWindow::Options{});
  const auto origin = blob::outlast_outages(make_origin(attempt, window), context_.ports.clock);
  attempt.arrival->set_passing(attempt.size(), window);
  HANSA_CO_TRY(const auto permit, co_await origin->admit());
  co_return co_await store_from(attempt.request, *origin);
}

io::Task<Result<void>> BlobLoader::store_from(const BlobRequest& request, blob::BlobOrigin& origin) {
  registry::BlobPlane& plane = context_.ports.plane;
  const MirroredRepository& target = request.target;
  const std::string id = "mirror-" + context_.ports.random.hex(staged_id_bytes);
  HANSA_CO_TRY(const auto staged, co_await plane.stage(id, target.local, request.digest.algorithm()));
  auto stored = co_await fill_staged(plane, *staged, request.digest, origin);
  Result<void> linked = stored ? Result<void>{} : stored.error();
  if (stored) linked = co_await plane.link(target.local, *std::move(stored), target.client().identity());
  if (!linked) HANSA_CO_RETURN_IF_ERROR(co_await plane.discard_staged(id));
  co_return linked;
}

}  // namespace hansa::mirror
