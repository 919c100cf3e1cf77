#include "extensions/mirror/images/mirrored_manifests.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/oci/attachment.h"
#include "catalog/query/image_parts.h"
#include "catalog/query/purges.h"
#include "catalog/query/reachability.h"
#include "registry/hooks.h"
#include "registry/manifest_loader.h"
#include "registry/plane/space_requests.h"

namespace hansa::mirror {
namespace {

constexpr std::size_t parallel_blobs = 3;  // Per manifest.

constexpr io::Duration max_image_space_wait = std::chrono::seconds(30);

std::uint64_t bytes_of_blobs(const std::vector<oci::Descriptor>& blobs) {
  std::set<oci::Digest> seen;
  std::uint64_t bytes = 0;
  for (const oci::Descriptor& blob : blobs) bytes += seen.insert(blob.digest).second ? blob.size : 0;
  return bytes;
}

// The state of the tasks that fetch the blobs of one manifest, all on one executor.
struct BlobBatch {
  std::vector<oci::Descriptor> wanted;
  std::size_t next = 0;
  std::optional<Error> error = std::nullopt;
};

io::Task<void> work_on_batch(MirroredBlobs& blobs, const MirroredRepository& target, BlobBatch& batch,
                             const MirroredManifests::Progress& on_progress) {
  while (!batch.error && batch.next < batch.wanted.size()) {
    const oci::Descriptor& wanted = batch.wanted[batch.next++];
    const auto stored = co_await blobs.store({.target = target, .digest = wanted.digest, .size = wanted.size});
    if (stored && on_progress) on_progress({.done_bytes = wanted.size});
    if (!stored && !batch.error) batch.error = stored.error();
  }
}

catalog::Change with_mirror_hook(const Ports& ports, registry::MirroredWrite write, catalog::Planner planner) {
  catalog::Change change{.planner = std::move(planner)};
  if (write.manifest) change.weight = registry::planning_weight(*write.manifest);
  if (ports.hooks != nullptr) change.hooks = ports.hooks->before_mirroring(std::move(write));
  return change;
}

Result<void> require_incomplete(const catalog::Planning& planning, const catalog::MirrorChange& change) {
  HANSA_TRY(const auto mod, planning.view.mod_of(catalog::keys::incomplete(change.repository, change.digest)));
  if (mod != 0) return {};
  return make_error(ErrorCode::precondition, Subject::manifest, "the manifest has been completed or deleted");
}

Result<void> require_record_space(const catalog::Planning& planning, const catalog::MirrorChange& change) {
  HANSA_TRY(const auto mod, planning.view.mod_of(catalog::keys::incomplete(change.repository, change.digest)));
  if (mod != 0) return {};
  HANSA_TRY(const auto rows, planning.view.range(catalog::keys::incomplete_prefix, {}, max_incomplete_in_total));
  if (rows.size() < max_incomplete_in_total) return {};
  return make_error(ErrorCode::too_many, Subject::manifest, "too many manifests are waiting for their blobs");
}

}  // namespace

io::Task<Result<Document>> parse_document(oci::Digest digest, std::string media_type, std::string body) {
  Document document{
      .digest = digest, .body = std::make_shared<const std::string>(std::move(body)), .manifest = nullptr};
  auto parse = [&]() -> Result<oci::Manifest> {
    if (oci::Digest::compute(digest.algorithm(), as_bytes(*document.body)) != digest) {
      return make_error(ErrorCode::invalid, Subject::manifest, "the manifest does not match " + digest.text());
    }
    auto parsed = oci::parse_manifest(media_type, as_bytes(*document.body));
    if (!parsed && parsed.error().code == ErrorCode::invalid)
      parsed.error().subject = Subject::request;  // See is_permanent().
    return parsed;
  };
  HANSA_CO_TRY(auto manifest, co_await registry::offload_if_large(document.body->size(), std::move(parse)));
  document.manifest = std::make_shared<const oci::Manifest>(std::move(manifest));
  co_return document;
}

io::Task<Result<Document>> MirroredManifests::fetch(MirroredRepository target, oci::Reference reference) {
  HANSA_CO_TRY(auto fetched, co_await target.client().get_manifest(target.source, reference));
  context_.count(target.name(), &Counters::fetched_bytes, fetched.body.size());
  ResourceBudget::Handle reservation;
  if (fetched.body.size() > catalog::max_incomplete_body) {
    reservation = held_.reserve(fetched.body.size(), 0, target.name()).value_or(nullptr);
    if (!reservation) {
      co_return make_error(ErrorCode::too_many, Subject::manifest,
                           "too many large manifests of " + target.name() + " are being mirrored; try again later");
    }
  }
  const auto* wanted = std::get_if<oci::Digest>(&reference);
  const oci::Digest& digest = wanted != nullptr ? *wanted : fetched.digest;
  HANSA_CO_TRY(auto document, co_await parse_document(digest, std::move(fetched.media_type), std::move(fetched.body)));
  document.reservation = std::move(reservation);
  // The commit would refuse it too, but only after its platforms and layers have been stored.
  if (is_periodic(*target.upstream)) {
    HANSA_CO_RETURN_IF_ERROR(
        context_.ports.catalog.read(catalog::require_unpurged, target.local, document.digest, document.manifest.get()));
  }
  co_return document;
}

io::Task<Result<std::optional<Document>>> MirroredManifests::find_incomplete(oci::RepositoryName repository,
                                                                             oci::Digest digest) {
  HANSA_CO_TRY(auto stored, context_.ports.catalog.read(catalog::incomplete_manifest, repository, digest));
  if (!stored) co_return std::optional<Document>();
  catalog::IncompleteManifest& record = stored->record;
  HANSA_CO_TRY(auto document, co_await parse_document(digest, std::move(record.media_type), std::move(record.body)));
  co_return std::optional(std::move(document));
}

io::Task<Result<Document>> MirroredManifests::read(oci::RepositoryName repository, catalog::ManifestState state) {
  registry::ManifestLoader loader(context_.ports.plane, 0);
  HANSA_CO_TRY(const auto body, co_await loader.load(repository, state.digest, state.size));
  co_return co_await parse_document(state.digest, std::move(state.media_type), *body);
}

Result<std::vector<oci::Descriptor>> MirroredManifests::missing_blobs(const MirroredRepository& target,
                                                                      const Document& document) {
  return context_.ports.catalog.read([&](catalog::Snapshot& view) -> Result<std::vector<oci::Descriptor>> {
    std::vector<oci::Descriptor> missing;
    std::set<oci::Digest> seen;
    for (const oci::Descriptor& descriptor : document.manifest->blobs) {
      HANSA_TRY(const auto present, view.blob(target.local, descriptor.digest));
      if (!present && seen.insert(descriptor.digest).second) missing.push_back(descriptor);
    }
    return missing;
  });
}

// Returns false if no blob is missing, or if the catalog refuses the record because of a limit.
io::Task<Result<bool>> MirroredManifests::add_incomplete(const MirroredRepository& target, const Document& document,
                                                         const Claim& claim) {
  HANSA_CO_RETURN_IF_ERROR(context_.require_storable(target));
  HANSA_CO_TRY(const auto missing, missing_blobs(target, document));
  if (missing.empty()) co_return false;
  const catalog::MirrorChange change{target.local, document.digest, target.claim(), claim};
  catalog::Planner plan = [change, document](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_RETURN_IF_ERROR(require_record_space(planning, change));
    return plan_add_incomplete(planning, change, document.manifest->media_type, *document.body);
  };
  auto hooked = with_mirror_hook(context_.ports, {target.local, document.digest}, std::move(plan));
  const auto added = co_await context_.ports.catalog.submit(std::move(hooked));
  if (!added && added.error().code != ErrorCode::too_many) co_return added.error();
  co_return added.has_value();
}

io::Task<Result<void>> MirroredManifests::fetch_blobs(const MirroredRepository& target, const Document& document,
                                                      const Progress& on_progress) {
  HANSA_CO_TRY(auto missing, missing_blobs(target, document));
  BlobBatch batch{.wanted = std::move(missing)};
  for (const oci::Descriptor& descriptor : batch.wanted) {
    if (on_progress) on_progress({.found_bytes = descriptor.size});
  }
  io::TaskScope workers((co_await io::current_context()).executor());
  for (std::size_t i = 0; i < std::min(parallel_blobs, batch.wanted.size()); ++i) {
    workers.spawn("mirror blobs", work_on_batch(blobs_, target, batch, on_progress));
  }
  co_await workers.join();
  if (batch.error) co_return *batch.error;
  co_return {};
}

io::Task<Result<void>> MirroredManifests::store(const MirroredRepository& target, const Document& document,
                                                const Claim& claim, bool if_incomplete) {
  registry::BlobPlane& plane = context_.ports.plane;
  HANSA_CO_TRY(auto stored, co_await plane.put(target.local, document.digest, *document.body));
  const catalog::MirrorChange change{target.local, document.digest, target.claim(), claim};
  catalog::ManifestPut put;
  put.repository = target.local;
  put.digest = document.digest;
  put.manifest = document.manifest;
  const auto plan = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    if (if_incomplete) HANSA_RETURN_IF_ERROR(require_incomplete(planning, change));
    return plan_mirror_manifest(planning, change, planning.with_durability(put));
  };
  auto hooked =
      with_mirror_hook(context_.ports, {target.local, document.digest, document.manifest, document.body}, plan);
  co_return co_await plane.commit(std::move(stored), std::move(hooked));
}

io::Task<Result<bool>> MirroredManifests::admit(MirroredRepository target, Document document, Claim claim) {
  HANSA_CO_TRY(const bool incomplete, co_await add_incomplete(target, document, claim));
  if (incomplete) co_return true;
  HANSA_CO_RETURN_IF_ERROR(co_await fetch_blobs(target, document, nullptr));
  HANSA_CO_RETURN_IF_ERROR(co_await store(target, document, claim, false));
  co_return false;
}

io::Task<Result<void>> MirroredManifests::copy(MirroredRepository target, Document document, Progress on_progress) {
  // The record protects the blobs that have arrived, however long the others take.
  HANSA_CO_RETURN_IF_ERROR(co_await add_incomplete(target, document, std::nullopt));
  HANSA_CO_RETURN_IF_ERROR(co_await fetch_blobs(target, document, on_progress));
  co_return co_await store(target, document, std::nullopt, false);
}

io::Task<Result<void>> MirroredManifests::fetch_into_free_space(const MirroredRepository& target,
                                                                const Document& document, std::uint64_t bytes) {
  HANSA_CO_TRY(const registry::DiskLevel level, co_await context_.ports.space->level());
  Result<void> done = make_error(ErrorCode::out_of_space, Subject::manifest,
                                 "the disk is short, so the missing layers are fetched only when a client pulls them");
  const std::uint64_t claimed = undemanded_bytes_ += bytes;
  if (level.available >= level.min_free + claimed) done = co_await fetch_blobs(target, document, nullptr);
  undemanded_bytes_ -= bytes;
  co_return done;
}

io::Task<Result<void>> MirroredManifests::complete(MirroredRepository target, Document document, Demand demand) {
  HANSA_CO_RETURN_IF_ERROR(context_.require_storable(target));
  HANSA_CO_TRY(const auto missing, missing_blobs(target, document));
  registry::SpaceRequests* const space = missing.empty() ? nullptr : context_.ports.space;
  // Otherwise each attempt would evict the whole cache, and then the first layers of this image.
  if (space != nullptr) {
    if (!co_await space->could_hold(bytes_of_blobs(document.manifest->blobs), max_image_space_wait)) {
      co_return make_error(ErrorCode::out_of_space, Subject::manifest, "the image does not fit on the disk");
    }
  }
  const Progress no_progress;
  auto fetch = space != nullptr && demand == Demand::none
                   ? fetch_into_free_space(target, document, bytes_of_blobs(missing))
                   : fetch_blobs(target, document, no_progress);
  HANSA_CO_RETURN_IF_ERROR(co_await std::move(fetch));
  co_return co_await store(target, document, std::nullopt, true);
}

io::Task<Result<bool>> MirroredManifests::set_tag(MirroredRepository target, oci::Digest digest, Claim claim) {
  const catalog::MirrorChange change{target.local, digest, target.claim(), std::move(claim)};
  catalog::Planner plan = [change](const catalog::Planning& planning) { return plan_mirror_tag(planning, change); };
  auto hooked = with_mirror_hook(context_.ports, {target.local, digest}, std::move(plan));
  HANSA_CO_TRY(const auto submitted, co_await context_.ports.catalog.submit(std::move(hooked)));
  co_return submitted.changed;
}

io::Task<Result<bool>> MirroredManifests::remove_tag(MirroredRepository target, oci::Tag tag) {
  const catalog::Planner plan = [&](const catalog::Planning& planning) {
    return plan_remove_mirrored_tag(planning, target.local, tag, target.claim());
  };
  HANSA_CO_TRY(const auto removed, co_await context_.ports.catalog.submit(plan));
  if (!removed.changed) co_return false;
  HANSA_CO_RETURN_IF_ERROR(co_await context_.ports.catalog.submit(plan));  // A pending tag hides the previous one.
  context_.ports.log.info("removed a mirrored tag", {{"repository", target.local.text()}, {"tag", tag.text()}});
  co_return true;
}

io::Task<Result<void>> MirroredManifests::remove_attachment(MirroredRepository target, oci::Digest digest) {
  HANSA_CO_TRY(const auto stored,
               context_.ports.catalog.read(&catalog::Snapshot::manifest_record, target.local, digest));
  // The bills of materials that the scanner attaches to mirrored images have an author.
  if (!stored || !target.has_address(stored->record.upstream) || !stored->record.pushed_by.empty()) co_return {};
  const auto find_indexes = [&](catalog::Snapshot& view) {
    return catalog::Reachability(view).indexes_of(target.local, digest, catalog::max_examined_owners);
  };
  HANSA_CO_TRY(auto doomed, context_.ports.catalog.read(find_indexes));
  doomed.push_back(digest);
  for (const oci::Digest& one : doomed) {
    const catalog::Planner plan = [&](const catalog::Planning& planning) {
      return plan_remove_mirrored_attachment(planning, target.local, one, target.claim());
    };
    const auto removed = co_await context_.ports.catalog.submit(plan);
    if (!removed && removed.error().code != ErrorCode::referenced) co_return removed.error();
  }
  co_return {};
}

}  // namespace hansa::mirror
