#include "extensions/mirror/on_demand/blob_pulls.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "catalog/plan/plan_eviction.h"
#include "catalog/plan/plan_mirror.h"
#include "catalog/query/purges.h"
#include "extensions/mirror/blobs/forwarded_ranges.h"
#include "store/blob/fetch/deferred_reader.h"
#include "store/blob/fetch/transfer.h"

namespace hansa::mirror {
namespace {

// A node records the use of a blob this often, and whenever its grace period needs a renewal.
constexpr io::Duration blob_use_interval = std::chrono::minutes(10);

// Where a missing blob may come from.
struct BlobSources {
  std::optional<catalog::AwaitedBlob> awaited;
  bool present = false;  // The repository contains the blob, so its data is lost or it has just arrived.
  std::vector<BlobRequest> requests = {};

  registry::BlobHead head(const oci::Digest& digest, std::uint64_t size) const {
    return {digest, size, awaited ? awaited->media_type : std::string(oci::media_type::octet_stream)};
  }
};

Result<BlobSources> find_blob_sources(catalog::Snapshot& view, const Route& route, const oci::Digest& digest) {
  HANSA_TRY(auto awaited, catalog::find_awaited_blob(view, route.local, digest));
  HANSA_TRY(const auto present, view.blob(route.local, digest));
  BlobSources sources{.awaited = std::move(awaited), .present = present.has_value()};
  if (route.kind == RepositoryKind::hosted) {
    HANSA_TRY(const auto purged, catalog::purged_digests(view, route.local));
    if (purged.contains(digest)) return sources;
  }
  const auto awaits = [&sources](const MirroredRepository& from) {
    return from.has_address(sources.awaited->upstream);
  };
  const bool one_upstream = sources.awaited && std::ranges::any_of(route.targets, awaits);
  for (const MirroredRepository& target : route.targets) {
    if (one_upstream && !awaits(target)) continue;
    // containerd asks for a manifest as a blob after a 404, which must not get around onlySigned.
    const bool restricted = route.background || target.upstream->settings.only_signed;
    if (restricted && !one_upstream && !sources.present) continue;
    sources.requests.push_back(
        {.target = target, .digest = digest, .size = one_upstream ? sources.awaited->size : std::nullopt});
  }
  return sources;
}

std::string blob_text(const Route& route, const oci::Digest& digest) {
  return "the blob " + digest.text() + " of " + route.local.text();
}

io::Task<Result<void>> store_from_any(MirroredBlobs& blobs, const BlobSources& sources, std::string what) {
  Failures failures;
  for (const BlobRequest& request : sources.requests) {
    const auto stored = co_await blobs.store(request);
    if (stored || stored.error().code == ErrorCode::cancelled) co_return stored;
    failures.add(request.target, stored.error());
  }
  co_return failures.for_client(Subject::blob, what);
}

// Returns true if an upstream of the blob does not answer within the time for which a push may wait.
io::Task<bool> is_upstream_silent(const BlobSources& sources) {
  for (const BlobRequest& request : sources.requests) {
    auto asked = request.target.client().head_blob(request.target.source, request.digest);
    const auto size = co_await io::with_deadline(max_pusher_wait, std::move(asked));
    if (size || size.error().code == ErrorCode::timeout) co_return !size;
  }
  co_return false;
}

// Returns true if a pull hook must see the blob, which it can only once the blob is stored.
bool needs_pull_hook(const Context& context, const Route& route, std::optional<std::uint64_t> size) {
  const registry::Hooks* const hooks = context.ports.hooks;
  return size.value_or(0) <= registry::max_disguised_manifest && hooks != nullptr &&
         hooks->pull_hook(route.local) != nullptr;
}

std::uint64_t requested_bytes(const registry::BlobPull& pull, std::uint64_t size) {
  return std::min(pull.suffix != 0 ? pull.suffix : pull.length, size - std::min(size, pull.offset));
}

bool may_forward(const BlobSources& sources, const BlobRequest& request) {
  return request.target.upstream->settings.forward_ranges && !sources.present;
}

// Returns the blob's size if the upstream has it, and fetches it in the background.
io::Task<std::optional<std::uint64_t>> forward_head(MirroredBlobs& blobs, BlobRequest request) {
  const auto size = co_await request.target.client().head_blob(request.target.source, request.digest);
  if (!size || request.size.value_or(*size) != *size || !blobs.prefetch(request)) co_return std::nullopt;
  co_return *size;
}

Result<bool> is_in_repository(Context& context, const BlobRequest& request) {
  HANSA_TRY(const auto present,
            context.ports.catalog.read(&catalog::Snapshot::blob, request.target.local, request.digest));
  return present.has_value();
}

// Returns null if the ranges are not forwarded. The caller then waits for the blob, which also reports any failure.
io::Task<std::shared_ptr<blob::BlobReader>> forward_ranges(Context& context, MirroredBlobs& blobs, BlobRequest request,
                                                           const registry::BlobPull& pull) {
  if (!is_partial_pull(pull, request.size.value_or(std::numeric_limits<std::uint64_t>::max()))) co_return nullptr;
  if (!request.size) request.size = co_await forward_head(blobs, request);
  if (!request.size || !is_partial_pull(pull, *request.size)) co_return nullptr;
  if (requests_to_forward(pull, *request.size) > max_forwarded_requests) co_return nullptr;
  if (blobs.prefetch(request).value_or(true)) co_return nullptr;
  // If the download has ended since the caller looked, prefetch() has only found the next one.
  if (is_in_repository(context, request).value_or(true)) co_return nullptr;
  auto reader = co_await open_forwarded(context, request, pull);
  if (!reader) context.note_failure(request.target, reader.error());
  co_return std::move(reader).value_or(nullptr);
}

// Also returns true for a mirrored blob that was deleted, or that has returned since.
Result<bool> was_evicted(Context& context, const oci::RepositoryName& repository, const oci::Digest& digest) {
  HANSA_TRY(const auto link, context.ports.catalog.read(&catalog::Snapshot::link, repository, digest));
  HANSA_TRY(const auto record, context.ports.catalog.read(&catalog::Snapshot::mod_of, catalog::keys::evicted(digest)));
  return record != 0 || (link && link->record.gone && !link->record.upstream.empty());
}

}  // namespace

void BlobPulls::note_use(const oci::RepositoryName& repository, const oci::Digest& digest) {
  const std::string key = repository.text() + "@" + digest.text();
  const std::string in_tick = key + " " + std::to_string(context_.ports.catalog.newest_tick());
  if (noted_.contains(in_tick)) return;
  notes_.add({}, key, [this, key, in_tick, repository, digest]() -> io::Task<void> {
    const std::uint64_t min_age = noted_.contains(key) ? catalog::renew_age : 0;
    const catalog::Planner plan = [&](const catalog::Planning& planning) {
      return catalog::plan_note_blob_use(planning, repository, digest, min_age);
    };
    const auto done = co_await context_.ports.catalog.submit(plan);
    if (!done) co_return;  // The next pull tries again.
    noted_.add(in_tick, blob_use_interval);
    if (done->changed) noted_.add(key, blob_use_interval);
  });
}

io::Task<Result<registry::BlobHead>> BlobPulls::head(auth::Access who, Route route, oci::Digest digest) {
  registry::Registry& registry = context_.ports.registry;
  const auto stored = co_await registry.head_blob(who, route.local, digest);
  if (stored && !route.kind && needs_stored_content(who, route)) {
    // A blob that was fetched for a free name may be evicted before the first push ends.
    HANSA_CO_TRY(const auto link, context_.ports.catalog.read(&catalog::Snapshot::link, route.local, digest));
    if (link && !link->record.upstream.empty())
      co_return Failures().for_client(Subject::blob, blob_text(route, digest));
  }
  if (stored || stored.error().code != ErrorCode::not_found) co_return stored;
  who.options.barrier.reset();  // Another node may fetch the blob from now on.
  HANSA_CO_TRY(const BlobSources sources, context_.ports.catalog.read(find_blob_sources, route, digest));
  const bool is_checked = registry::is_head_judged(who, route.local) &&
                          needs_pull_hook(context_, route, sources.awaited ? sources.awaited->size : std::nullopt);
  if (!who.options.mirror.via.empty() || is_checked) {
    HANSA_CO_RETURN_IF_ERROR(co_await store_from_any(blobs_, sources, blob_text(route, digest)));
    co_return co_await registry.head_blob(who, route.local, digest);
  }
  if (needs_stored_content(who, route)) {
    if (!sources.awaited && !sources.present) co_return stored;
    // After a failure the answer is 404, which tells a pusher to upload the blob.
    if (sources.awaited && may_belong_to_push(context_, who, route)) {
      if (co_await is_upstream_silent(sources)) co_return stored;
    }
    if (sources.awaited) static_cast<void>(co_await store_from_any(blobs_, sources, blob_text(route, digest)));
    co_return co_await registry.head_blob(who, route.local, digest);
  }
  if (sources.awaited && sources.awaited->size) co_return sources.head(digest, *sources.awaited->size);
  Failures failures;
  for (const BlobRequest& request : sources.requests) {
    const auto size = co_await request.target.client().head_blob(request.target.source, digest);
    if (size) co_return sources.head(digest, *size);
    if (size.error().code == ErrorCode::cancelled) co_return size.error();
    context_.note_failure(request.target, size.error());
    failures.add(request.target, size.error());
  }
  co_return failures.for_client(Subject::blob, blob_text(route, digest));
}

io::Task<Result<registry::BlobContent>> BlobPulls::get(auth::Access who, Route route, oci::Digest digest,
                                                       registry::BlobPull pull) {
  auto stored = co_await context_.ports.registry.get_blob(who, route.local, digest, pull);
  who.options.barrier.reset();  // Another node may fetch the blob from now on.
  if (stored && !route.targets.empty() && pull.ticket.empty()) {
    context_.count(route.targets.front().name(), &Counters::blob_hits);
    context_.count(route.targets.front().name(), &Counters::saved_bytes, requested_bytes(pull, stored->head.size));
    // Any other media type comes from a manifest.
    if (stored->head.media_type == oci::media_type::octet_stream && !stored->head.stale) note_use(route.local, digest);
  }
  if (stored) co_return stored;
  const Error& error = stored.error();
  // A ticket is valid only for a stored blob, which may have been evicted since the redirect.
  if (!pull.ticket.empty() && !was_evicted(context_, route.local, digest).value_or(false)) co_return stored;
  if (error.code == ErrorCode::not_found) co_return co_await get_or_defer(who, route, digest, pull);
  if (error.subject != Subject::blob || (error.code != ErrorCode::unavailable && error.code != ErrorCode::corrupt)) {
    co_return stored;
  }
  // The data may be lost, and the upstream can replace it.
  auto repaired = co_await get_missing(who, route, digest, pull);
  co_return repaired ? std::move(repaired) : std::move(stored);
}

io::Task<Result<registry::BlobContent>> BlobPulls::get_or_defer(auth::Access who, Route route, oci::Digest digest,
                                                                registry::BlobPull pull) {
  HANSA_CO_TRY(const BlobSources sources, context_.ports.catalog.read(find_blob_sources, route, digest));
  const auto size = sources.requests.empty() ? std::nullopt : sources.requests.front().size;
  // A pull rule may still refuse the blob, and another mirror needs the status code that reveals a loop.
  if (!size || needs_pull_hook(context_, route, size) || !who.options.mirror.via.empty()) {
    co_return co_await get_missing(who, route, digest, pull);
  }
  const auto wanted = std::make_shared<registry::BlobPull>(std::move(pull));
  const auto content = std::make_shared<registry::BlobContent>();
  content->head = sources.head(digest, *size);
  blob::OpenBlob open = [this, who, route, digest, wanted, content]() -> io::Task<PassedBlobs::Opened> {
    HANSA_CO_TRY(*content, co_await get_missing(who, route, digest, *wanted));
    co_return std::move(content->reader);
  };
  HANSA_CO_TRY(auto reader, co_await blob::open_or_defer(*size, std::move(open)));
  wanted->may_redirect = wanted->check_only = false;  // A deferred call must supply the bytes.
  registry::BlobContent answer = *content;
  answer.reader = std::move(reader);
  co_return answer;
}

io::Task<Result<registry::BlobContent>> BlobPulls::get_missing(const auth::Access& who, const Route& route,
                                                               const oci::Digest& digest,
                                                               const registry::BlobPull& pull) {
  HANSA_CO_TRY(const BlobSources sources, context_.ports.catalog.read(find_blob_sources, route, digest));
  Failures failures;
  for (BlobRequest request : sources.requests) {
    if (!request.size && needs_pull_hook(context_, route, request.size)) {  // A large blob need not wait for the hook.
      if (const auto size = co_await request.target.client().head_blob(request.target.source, digest))
        request.size = *size;
    }
    Result<MirroredBlobs::Opened> opened = MirroredBlobs::Opened{};
    const bool is_checked = needs_pull_hook(context_, route, request.size);
    if (!is_checked) {
      if (may_forward(sources, request)) opened->reader = co_await forward_ranges(context_, blobs_, request, pull);
      if (!opened->reader) opened = co_await blobs_.open(request, pull);
    } else if (const auto stored = co_await blobs_.store(request); !stored) {
      opened = stored.error();
    }
    if (!opened && (blob::is_local_error(opened.error().code) || opened.error().code == ErrorCode::too_many)) {
      co_return opened.error();
    }
    if (!opened) {
      failures.add(request.target, opened.error());
      continue;
    }
    registry::BlobContent content{.head = {}, .reader = opened->reader, .elsewhere = std::nullopt};
    if (content.reader) {
      content.head = sources.head(digest, content.reader->size());
    } else if (auto stored = co_await context_.ports.registry.get_blob(who, route.local, digest, pull)) {
      content = *std::move(stored);
    } else {
      if (is_checked || !was_evicted(context_, route.local, digest).value_or(false)) co_return stored;
      if (stored.error().code == ErrorCode::denied) co_return stored;
      HANSA_CO_TRY(content.reader, co_await blobs_.pass_on(request, pull));
      content.head = sources.head(digest, content.reader->size());
    }
    context_.count(request.target.name(), &Counters::blob_misses);
    if (opened->shared) {
      context_.count(request.target.name(), &Counters::saved_bytes, requested_bytes(pull, content.head.size));
    }
    co_return content;
  }
  co_return failures.for_client(Subject::blob, blob_text(route, digest));
}

}  // namespace hansa::mirror
