#include "store/blob/fetch/loader.h"

#include <utility>

#include "store/blob/fetch/origin_outage.h"
#include "store/blob/fetch/transfer.h"

namespace hansa::blob {
namespace {

// Reserving N bytes succeeds only if this multiple of N remains free, so slow layer downloads cannot starve manifests.
constexpr std::uint64_t uncached_headroom_factor = 3;

// A download can replace a file that is missing, corrupt or unreadable. It does not help with other disk errors.
bool download_replaces(const Error& error) {
  const bool unreadable = error.code == ErrorCode::io && error.subject == Subject::blob;
  return unreadable || error.code == ErrorCode::not_found || error.code == ErrorCode::corrupt;
}

}  // namespace

// Main path: the read of a blob that may not be stored yet.
io::Task<Loader::Opened> Loader::open(Load load, Reading reading) {
  // 1. The stored copy.
  Opened opened = co_await open_stored(load.key.digest, load.trust);
  if (opened || !download_replaces(opened.error())) co_return opened;

  // 2. The running download, or a new one.
  opened = make_error(ErrorCode::out_of_space, Subject::blob, "this node cannot store blob " + load.key.digest.text());
  const WaitUntil until = reading.to_end ? WaitUntil::first_bytes : WaitUntil::finished;
  if (load.origin_for_store) opened = co_await download(load, until);
  if (opened || !is_store_error(opened.error().code)) co_return opened;
  if (load.on_unstored) load.on_unstored(opened.error());

  // 3. Memory. A part of a blob would cost a transfer of all of it.
  if (!reading.to_end || reading.offset > 0 || !load.origin_for_memory) co_return opened;
  HANSA_CO_TRY(auto passing, co_await pass(std::move(load), {}));
  co_return std::shared_ptr<BlobReader>(std::move(passing));
}

io::Task<Loader::Opened> Loader::open_stored(oci::Digest digest, Trust trust) {
  if (trust == Trust::stored_copy) co_return co_await store_.open(digest);
  co_return make_error(ErrorCode::not_found, Subject::blob, "blob " + digest.text() + " has not arrived yet");
}

// ---- Downloads --------------------------------------------------------------------------------------------------

FetchRequest Loader::request_for(const Load& load) {
  // A background fetch accepts any stored file.
  FetchRequest request{.key = load.key,
                       .make_origin = [this, make = load.origin_for_store] { return outlast_outages(make(), clock_); },
                       .background = load.background && load.trust == Trust::stored_copy};
  if (options_.shares_small_blobs && load.origin_for_memory) {
    request.read_uncached = std::bind_front(&Loader::read_into_memory, this, load);
  }
  return request;
}

io::Task<Result<FetchResult>> Loader::join(const Load& load, WaitUntil until) {
  return fetcher_.join(request_for(load), until);
}

void Loader::prefetch(const Load& load) {
  fetcher_.prefetch(request_for(load));
}

io::Task<Loader::Opened> Loader::download(const Load& load, WaitUntil until) {
  HANSA_CO_TRY(FetchResult result, co_await join(load, until));
  if (result.uncached) co_return std::move(result.uncached);
  if (!result.partial) co_return co_await open_downloaded(load.key.digest);
  Opened followed = co_await follow(load, result.partial);
  if (followed || followed.error().code == ErrorCode::cancelled || is_store_error(followed.error().code)) {
    co_return followed;
  }
  // The download has failed before this caller could read it, and may have started over.
  co_return co_await download(load, WaitUntil::finished);
}

io::Task<Loader::Opened> Loader::open_downloaded(oci::Digest digest) {
  Opened opened = co_await store_.open(digest);
  if (opened || opened.error().code != ErrorCode::not_found) co_return opened;
  co_return make_error(ErrorCode::unavailable, Subject::blob,
                       "blob " + digest.text() + " was removed right after it was fetched; try again");
}

io::Task<Loader::Opened> Loader::follow(Load load, std::shared_ptr<PartialBlob> partial) {
  auto file = co_await store_.read_staged(partial->staged_id());
  if (file) {
    PartialBlobReader::Continuation rest;
    if (load.origin_for_memory) rest = std::bind_front(&Loader::continue_in_memory, this, std::move(load));
    co_return std::make_shared<PartialBlobReader>(std::move(partial), *std::move(file), std::move(rest));
  }
  if (file.error().code != ErrorCode::not_found) co_return std::move(file).error();
  // The download is just ending. A stored file counts only if this download has verified it.
  HANSA_CO_RETURN_IF_ERROR(co_await partial->wait_for_releasable(partial->size()));
  if (!partial->is_verified()) co_return partial->failure();
  co_return co_await open_downloaded(load.key.digest);
}

// ---- Memory -----------------------------------------------------------------------------------------------------

std::shared_ptr<ResumingBody> Loader::body_for(const Load& load, Passage passage) {
  return std::make_shared<ResumingBody>(outlast_outages(load.origin_for_memory(passage), clock_),
                                        options_.stall_timeout);
}

io::Task<Result<std::shared_ptr<PassThroughReader>>> Loader::pass(Load load, Passing passing) {
  ResourceBudget::Handle place;
  if (load.admit_to_memory) {
    HANSA_CO_TRY(place, co_await load.admit_to_memory());
  }
  const Passage passage{.resumes = passing.start.has_value(),
                        .size = passing.start ? passing.start->size : std::nullopt};
  const auto body = body_for(load, passage);
  std::uint64_t size = passage.size.value_or(0);
  if (passage.size) {
    body->begin_with(*std::move(passing.start));
  } else {
    HANSA_CO_TRY(size, co_await body->connect());
  }
  std::uint64_t end = size;
  if (passing.end_of) {
    HANSA_CO_TRY(end, passing.end_of(size));
  }
  const auto reader =
      std::make_shared<PassThroughReader>(load.key.digest, size, body, load.max_read_time, std::move(place));
  reader->report_to(body);
  reader->stop_at(end);
  // No read would verify an empty blob.
  if (size == 0) HANSA_CO_RETURN_IF_ERROR(co_await reader->await_first_bytes());
  co_return reader;
}

io::Task<Loader::Opened> Loader::read_into_memory(Load load, Error store_error) {
  const auto body = body_for(load, {});
  while (true) {
    HANSA_CO_TRY(const std::uint64_t size, co_await body->connect());
    if (size > max_uncached_size) co_return store_error;
    HANSA_CO_TRY(auto memory, memory_.reserve(size, uncached_headroom_factor * size));
    auto source = std::make_shared<PassThroughReader>(load.key.digest, size, body, load.max_read_time, nullptr);
    Opened whole = co_await read_whole(std::move(source), std::move(memory));
    if (whole || whole.error().code != ErrorCode::invalid) co_return whole;
    HANSA_CO_RETURN_IF_ERROR(co_await body->reject(std::move(whole).error()));
  }
}

// The response has begun, so it waits for its place instead of being refused.
io::Task<Loader::Opened> Loader::continue_in_memory(Load load, BodyStart start) {
  HANSA_CO_TRY(auto permit, co_await continued_.take(load.max_read_time));
  const ResourceBudget::Handle place = std::make_shared<io::Semaphore::Permit>(std::move(permit));
  load.admit_to_memory = [place]() -> io::Task<Result<ResourceBudget::Handle>> { co_return place; };
  Passing passing{.start = std::move(start)};
  HANSA_CO_TRY(auto reader, co_await pass(std::move(load), std::move(passing)));
  co_return std::shared_ptr<BlobReader>(std::move(reader));
}

}  // namespace hansa::blob
