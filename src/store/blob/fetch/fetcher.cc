#include "store/blob/fetch/fetcher.h"

#include <algorithm>
#include <utility>

#include "store/blob/fetch/transfer.h"

namespace hansa::blob {
namespace {

// Returns the size of the largest buffer that is worthwhile and available, and its reservation.
std::pair<std::size_t, ResourceBudget::Handle> reserve_buffer(ResourceBudget& budget, std::uint64_t blob_size) {
  for (const std::size_t size : {large_buffer_size, 2 * transfer_buffer_size}) {
    if (blob_size <= size / 2) continue;
    const std::size_t spare = size == large_buffer_size ? max_large_buffer_memory / 2 : 0;
    if (auto reserved = budget.reserve(size, spare)) return {size, *std::move(reserved)};
  }
  return {transfer_buffer_size, nullptr};
}

}  // namespace

struct Fetcher::Download {
  const FetchKey& key;
  BlobOrigin& origin;
  const io::Semaphore::Permit& permit;
  std::shared_ptr<const std::string> staged_id;
  std::shared_ptr<StagedBlob> staged = nullptr;
  std::shared_ptr<PartialBlob> partial = nullptr;
};

// ---- Sharing one fetch among callers ----------------------------------------------------------------------------

io::Task<Result<FetchResult>> Fetcher::join(FetchRequest request, WaitUntil until) {
  const io::TaskContext& context = co_await io::current_context();
  const io::InPhase phase(context, phase_);
  auto wait = io::wait_for<Result<FetchResult>>([&](InFlightFetches::Waiter waiter) -> io::Work {
    if (in_flight_.join(request.key, request.background, until, waiter)) {
      start(std::move(request), std::string(context.request_id()));
    }
    return [waiter] { waiter.complete(make_error(ErrorCode::cancelled, "cancelled while fetching a blob")); };
  });
  co_return co_await wait;
}

void Fetcher::prefetch(FetchRequest request) {
  if (in_flight_.add(request.key)) start(std::move(request));
}

// Tasks may be spawned only on the scope's own thread, so this posts to its executor.
void Fetcher::start(FetchRequest request, std::string request_id) {
  HANSA_ASSERT(scope_ != nullptr, "run() must be called before the first fetch");
  scope_->executor().post([this, request = std::move(request), id = std::move(request_id)] {
    scope_->spawn("fetch", run_fetch(request, id));
  });
}

// The calls of a fetch have the ID of the request that has started it.
io::Task<void> Fetcher::run_fetch(FetchRequest request, std::string request_id) {
  (co_await io::current_context()).set_request_id(request_id);
  const auto result = co_await store_or_buffer(request);
  in_flight_.finish(request.key, result);
}

io::Task<Result<FetchResult>> Fetcher::store_or_buffer(const FetchRequest& request) {
  // The blob may have arrived since the caller checked. Fetches for clients skip the second check to save latency.
  if (request.background) {
    if (co_await store_.contains(request.key.digest)) co_return FetchResult{};
  }
  auto origin = request.make_origin();
  HANSA_CO_TRY(const auto permit, co_await origin->admit());
  auto stored = co_await store(request.key, *origin, permit);
  if (stored) co_return FetchResult{};
  if (!request.read_uncached || !is_store_error(stored.error().code) || !in_flight_.has_waiting_client(request.key)) {
    co_return std::move(stored).error();
  }
  origin.reset();  // Other nodes must not wait for this fetch any longer.
  HANSA_CO_TRY(auto uncached, co_await request.read_uncached(std::move(stored).error()));
  co_return FetchResult{.partial = nullptr, .uncached = std::move(uncached)};
}

// ---- Downloading into the local store ---------------------------------------------------------------------------

io::Task<Result<void>> Fetcher::store(const FetchKey& key, BlobOrigin& origin, const io::Semaphore::Permit& permit) {
  Download download{.key = key, .origin = origin, .permit = permit, .staged_id = store_.new_staged_id()};
  HANSA_CO_TRY(download.staged, co_await store_.create_staged(*download.staged_id, key.digest.algorithm()));
  auto result = co_await transfer_with_retries(download);
  if (!result) {
    if (download.partial && is_store_error(result.error().code)) download.partial->mark_unstored();
    co_await discard(download);
    co_return result;
  }
  FetchStatus status = status_of(download);
  status.offset = download.partial->size();
  origin.on_stored(std::move(status));
  co_return result;
}

io::Task<Result<void>> Fetcher::transfer_with_retries(Download& download) {
  while (true) {
    auto result = co_await transfer(download);
    if (result) result = co_await store_.finish(download.staged, download.key.digest);
    if (result || is_local_error(result.error().code)) co_return result;
    if (result.error().code == ErrorCode::invalid) {
      // The data was corrupted at the origin or in transit, so the next transfer must start from the beginning.
      if (download.partial) download.partial->mark_wrong();
      co_await discard(download);
      HANSA_CO_TRY(download.staged,
                   co_await store_.create_staged(*download.staged_id, download.key.digest.algorithm()));
    }
    HANSA_CO_RETURN_IF_ERROR(co_await download.origin.recover(std::move(result).error(), status_of(download)));
  }
}

io::Task<Result<void>> Fetcher::transfer(Download& download) {
  HANSA_CO_TRY(Transfer opened, co_await download.origin.open(status_of(download)));
  if (!download.partial) {
    // Check the free space first, so that no reader starts on a blob that cannot be completed.
    HANSA_CO_RETURN_IF_ERROR(
        co_await download.staged->check_space(opened.size - std::min(opened.size, download.staged->size())));
    download.partial = std::make_shared<PartialBlob>(*download.staged_id, opened.size, phase_);
    download.origin.on_partial(download.partial);
    in_flight_.set_partial(download.key, download.partial);
  }
  if (opened.size != download.partial->size()) {
    co_return make_error(ErrorCode::invalid, Subject::digest, "the sources of the blob disagree about its size");
  }
  const auto on_progress = [this, &download](std::uint64_t written) {
    download.permit.note_progress();
    download.partial->advance(written);
    in_flight_.note_bytes_written(download.key);
  };
  const auto buffer = reserve_buffer(large_buffers_, opened.size);
  AppendOptions options{.stall_timeout = stall_timeout_, .buffer_size = buffer.first, .on_progress = on_progress};
  co_return co_await append_all(std::move(opened.body), download.staged, opened.size, std::move(options));
}

// Fails the readers of the partial blob and removes the staged file.
io::Task<void> Fetcher::discard(Download& download) {
  in_flight_.set_partial(download.key, {});
  if (download.partial) download.partial->end();
  download.partial = {};
  co_await store_.discard(std::move(download.staged), *download.staged_id);
}

FetchStatus Fetcher::status_of(const Download& download) const {
  return {.offset = download.staged->size(),
          .is_urgent = [this, key = download.key] { return in_flight_.is_urgent(key); }};
}

}  // namespace hansa::blob
