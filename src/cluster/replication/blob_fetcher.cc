#include "cluster/replication/blob_fetcher.h"

#include <algorithm>
#include <string>
#include <utility>

#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/blob_wire.h"

namespace hansa::cluster {
namespace {

// A peer's replica can replace a file that is missing, corrupt or unreadable. It does not help with other disk errors.
bool must_fetch(const Error& error) {
  const bool unreadable = error.code == ErrorCode::io && error.subject == Subject::blob;
  return unreadable || error.code == ErrorCode::not_found || error.code == ErrorCode::corrupt;
}

}  // namespace

// The state of one download into the local store. A round tries each peer once.
struct BlobFetcher::Download {
  oci::Digest digest;
  std::string staged_id;
  std::shared_ptr<blob::StagedBlob> staged;
  bool background = false;  // The download started as a backfill. A client may have joined since.
  bool bulk = false;        // In this round, a busy peer may refuse a large blob.
  PartialReplica partial;
  std::string failures;    // The errors of the peers in this round.
  bool peer_busy = false;  // A peer refused in this round because it was busy.
};

BlobFetcher::BlobFetcher(const ReplicationPorts& ports, const ReplicationOptions& options, PeerSelector& selector,
                         StagingRegistry& staging, InFlightFetches& in_flight)
    : ports_(ports),
      options_(options),
      selector_(selector),
      staging_(staging),
      in_flight_(in_flight),
      pass_through_(ports, options, selector),
      large_fetches_("fetching large blobs from peers", options.max_fetches),
      small_fetches_("fetching small blobs from peers", options.max_small_fetches),
      backfills_("backfilling blobs from peers", options.max_backfills),
      backfill_limiter_(options.backfill_rate) {}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> BlobFetcher::fetch(oci::Digest digest, LocalReplica local) {
  if (local == LocalReplica::usable) {
    auto opened = co_await ports_.blobs.open(digest);
    if (opened || !must_fetch(opened.error())) co_return opened;
  }
  HANSA_CO_TRY(auto result, co_await join_fetch(digest, false, WaitUntil::finished));
  if (result.uncached) co_return std::move(result.uncached);
  co_return co_await open_fetched(std::move(digest));
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> BlobFetcher::stream(oci::Digest digest, LocalReplica local) {
  if (local == LocalReplica::usable) {
    auto opened = co_await ports_.blobs.open(digest);
    if (opened || !must_fetch(opened.error())) co_return opened;
  }
  auto result = co_await join_fetch(digest, false, WaitUntil::first_bytes);
  if (result && result->partial) {
    auto staged = co_await ports_.blobs.read_staged(result->partial->staged_id());
    if (staged) {
      co_return std::shared_ptr<blob::BlobReader>(
          std::make_shared<blob::PartialBlobReader>(std::move(result->partial), *std::move(staged)));
    }
    if (staged.error().code != ErrorCode::not_found) co_return std::move(staged).error();
    // The staged file no longer exists, so the download has succeeded or failed in the meantime.
    auto opened = co_await ports_.blobs.open(digest);
    if (opened) co_return opened;
    result = co_await join_fetch(digest, false, WaitUntil::finished);
  }
  if (!result && result.error().code == ErrorCode::out_of_space) {
    co_return co_await pass_through_.stream(std::move(digest));
  }
  if (!result) co_return std::move(result).error();
  if (result->uncached) co_return std::move(result->uncached);
  co_return co_await open_fetched(std::move(digest));
}

io::Task<Result<void>> BlobFetcher::backfill(oci::Digest digest) {
  auto info = co_await ports_.blobs.stat(digest);
  if (info) co_return Result<void>{};
  // A file that cannot be examined is replaced like a missing one.
  const bool may_fetch = info.error().code == ErrorCode::not_found || info.error().code == ErrorCode::io;
  if (!may_fetch) co_return std::move(info).error();
  HANSA_CO_TRY(const auto result, co_await join_fetch(digest, true, WaitUntil::finished));
  if (result.uncached) co_return no_space_for_blob(digest);
  co_return Result<void>{};
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> BlobFetcher::open_fetched(oci::Digest digest) {
  auto opened = co_await ports_.blobs.open(digest);
  if (!opened && opened.error().code == ErrorCode::not_found) {
    co_return make_error(ErrorCode::unavailable, Subject::blob,
                         "blob " + digest.text() + " was garbage-collected right after it was fetched");
  }
  co_return opened;
}

// ---- Sharing one fetch among callers ----------------------------------------------------------------------------

io::Task<Result<FetchResult>> BlobFetcher::join_fetch(oci::Digest digest, bool background, WaitUntil until) {
  auto wait = io::wait_for<Result<FetchResult>>([&](InFlightFetches::Waiter waiter) -> io::Work {
    if (in_flight_.join(digest, background, until, waiter)) start_fetch(digest, background);
    return [waiter] { waiter.complete(make_error(ErrorCode::cancelled, "cancelled while fetching a blob")); };
  });
  co_return co_await wait;
}

// Tasks may be spawned only on the scope's own thread, so this posts to its executor.
void BlobFetcher::start_fetch(oci::Digest digest, bool background) {
  HANSA_ASSERT(scope_ != nullptr, "run() must be called before the first fetch");
  scope_->executor().post(
      [this, digest = std::move(digest), background] { scope_->spawn("fetch", run_fetch(digest, background)); });
}

io::Task<void> BlobFetcher::run_fetch(oci::Digest digest, bool background) {
  const auto result = co_await download_or_buffer(digest, background);
  in_flight_.finish(digest, result);
}

// Separate limits ensure that manifests never queue behind layers, and clients never queue behind backfills (T8).
io::Semaphore& BlobFetcher::semaphore_for(const oci::Digest& digest, bool background) {
  if (background) return backfills_;
  auto view = ports_.catalog.snapshot();
  // A digest that the local view does not know yet belongs to a manifest that a peer looked up, so it counts as small.
  const std::uint64_t size = view ? view->size_of(digest).value_or(0) : 0;
  return size < options_.large_blob_size ? small_fetches_ : large_fetches_;
}

io::Task<Result<FetchResult>> BlobFetcher::download_or_buffer(oci::Digest digest, bool background) {
  // The blob may have arrived since the caller checked. Fetches for clients skip the second check to save latency.
  if (background && (co_await ports_.blobs.stat(digest)).has_value()) co_return FetchResult{};
  HANSA_CO_TRY(const auto permit, co_await semaphore_for(digest, background).take(options_.local_queue_timeout));
  auto stored = co_await download_to_store(digest, background);
  if (stored) co_return FetchResult{};
  if (stored.error().code != ErrorCode::out_of_space || !in_flight_.is_urgent(digest)) {
    co_return std::move(stored).error();
  }
  HANSA_CO_TRY(auto uncached, co_await pass_through_.read_into_memory(digest));
  co_return FetchResult{.partial = nullptr, .uncached = std::move(uncached)};
}

// ---- Downloading into the local store ---------------------------------------------------------------------------

io::Task<Result<void>> BlobFetcher::download_to_store(oci::Digest digest, bool background) {
  const StagingRegistry::Entry staging(staging_, "fetch-", ports_.random);
  Download download{.digest = digest,
                    .staged_id = staging.id(),
                    .staged = nullptr,
                    .background = background,
                    .partial = {},
                    .failures = {}};
  HANSA_CO_TRY(download.staged, co_await ports_.blobs.create_staged(staging.id(), digest.algorithm()));
  Result<void> result;
  std::uint64_t previous_size = 0;
  // Concurrent downloads wait for the same busy peers, so each counts its own rounds.
  for (int round = first_bulk_round_;; ++round) {
    download.bulk = background && round < options_.max_bulk_rounds && !in_flight_.is_urgent(digest);
    result = co_await try_each_peer(&download);
    if (result) {
      ++fetched_blobs_;
      fetched_bytes_ += download.partial.blob->size();
      update_first_bulk_round(download);
      co_return result;
    }
    // Keep the received bytes and continue for as long as each round adds some.
    const bool progressed = download.staged != nullptr && download.staged->size() > previous_size;
    const bool retry =
        (progressed || (download.bulk && download.peer_busy)) && result.error().code == ErrorCode::unavailable;
    if (!retry) break;
    previous_size = download.staged->size();
    auto slept = co_await io::sleep_for(options_.retry_delay);
    if (!slept) {
      result = std::move(slept);
      break;
    }
  }
  co_await discard(&download);
  if (result.error().code == ErrorCode::unavailable) {
    ports_.log.error("failed to fetch a blob from any peer",
                     {{"digest", digest.text()}, {"error", result.error().message}});
  }
  co_return result;
}

// If the peers stayed busy for all rounds of one large backfill, later backfills try a bulk transfer only once. They
// wait for the full number of rounds again after a bulk transfer has succeeded.
void BlobFetcher::update_first_bulk_round(const Download& download) {
  if (!download.background || download.partial.blob->size() < options_.large_blob_size) return;
  if (download.bulk) {
    first_bulk_round_ = 0;
  } else if (!in_flight_.is_urgent(download.digest)) {
    first_bulk_round_ = options_.max_bulk_rounds - 1;
  }
}

// Runs one round. Each peer resumes at the offset where the previous one failed.
io::Task<Result<void>> BlobFetcher::try_each_peer(Download* download) {
  download->failures.clear();
  download->peer_busy = false;
  for (auto& source : selector_.fetch_sources()) {
    auto result = co_await download_from(source.id, download);
    if (result) {
      auto finished = co_await ports_.blobs.finish(download->staged, download->digest);
      if (finished) co_return Result<void>{};
      result = Result<void>(std::move(finished).error());
    }
    const ErrorCode code = result.error().code;
    download->peer_busy = download->peer_busy || code == ErrorCode::too_many;
    append_failure(download->failures, source.id, result.error().message);
    if (is_local_error(code)) co_return std::move(result).error();
    if (code != ErrorCode::invalid) continue;
    // The data was corrupted on the peer or in transit, so the next peer must start from the beginning.
    ports_.log.error("a peer sent blob data that does not match the digest",
                     {{"node", source.id.value()}, {"digest", download->digest.text()}});
    HANSA_CO_CHECK(co_await restart(download));
  }
  co_return blob_unavailable(download->digest, download->failures);
}

// Fails the readers of the partial blob and removes the staged file.
io::Task<void> BlobFetcher::discard(Download* download) {
  in_flight_.set_partial(download->digest, {});
  if (download->partial.blob) download->partial.blob->end();
  download->partial = {};
  co_await discard_staged(ports_, std::move(download->staged), download->staged_id);
}

io::Task<Result<void>> BlobFetcher::restart(Download* download) {
  co_await discard(download);
  HANSA_CO_TRY(download->staged,
               co_await ports_.blobs.create_staged(download->staged_id, download->digest.algorithm()));
  co_return Result<void>{};
}

io::Task<Result<void>> BlobFetcher::download_from(io::NodeId source, Download* download) {
  const std::uint64_t offset = download->staged->size();
  // The peer must be closer to a complete replica than this node. Otherwise the two could wait for each other forever.
  const wire::GetOptions get{.background = download->bulk, .distance = download->partial.distance - 1};
  auto response = co_await call_peer(ports_.peers, options_.request_timeout, std::move(source), "blob.get",
                                     wire::encode_get_arguments(download->digest, offset, get));
  if (!response) co_return as_peer_error(response.error());
  HANSA_CO_TRY(const auto size, wire::decode_size(response->result));
  auto body = std::move(response->body);
  if (body == nullptr && size > offset) {
    co_return make_error(ErrorCode::disconnected, "the peer's response has no body");
  }
  if (!download->partial.blob) {
    // Check the free space first, so that no reader starts on a blob that cannot be completed.
    HANSA_CO_CHECK(co_await download->staged->check_space(size - std::min(size, offset)));
    download->partial = {.blob = std::make_shared<blob::PartialBlob>(download->staged_id, size),
                         .distance = std::min(wire::decode_distance(response->result), max_distance - 1) + 1};
    in_flight_.set_partial(download->digest, download->partial);
  }
  if (download->background && body != nullptr) {
    auto delay = [this, digest = download->digest](std::size_t bytes) -> io::Duration {
      return in_flight_.is_urgent(digest) ? io::Duration::zero()
                                          : backfill_limiter_.take(bytes, ports_.clock.monotonic());
    };
    body = std::make_shared<io::RateLimitedSource>(std::move(body), std::move(delay));
  }
  const auto on_progress = [this, download](std::uint64_t written) {
    download->partial.blob->advance(written);
    in_flight_.note_bytes_written(download->digest);
  };
  co_return co_await append_all(std::move(body), download->staged, size, options_.fetch_stall_timeout, on_progress);
}

}  // namespace hansa::cluster
