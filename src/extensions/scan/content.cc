#include "extensions/scan/content.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/io/backoff.h"
#include "base/io/wait.h"
#include "catalog/internal_repository.h"

namespace hansa::scan {
namespace {

constexpr std::size_t upload_id_bytes = 16;
constexpr int max_content_commits = 8;  // The pauses between them add up to 39.5 s.
constexpr io::Duration first_content_pause = std::chrono::milliseconds(500);
constexpr io::Duration max_content_pause = std::chrono::seconds(12);

using CommitContent = std::function<io::Task<Result<void>>(registry::StoredBlob)>;

// Repeats `commit` while the registry is unavailable, as a client repeats the last request of a push. A cluster is
// briefly unavailable while members join or restart, and giving up would waste a whole download or scan.
io::Task<Result<void>> commit_with_retries(registry::BlobPlane& plane, registry::StoredBlob stored,
                                           const CommitContent& commit) {
  io::Backoff pauses(first_content_pause, max_content_pause);
  for (int attempt = 1;; ++attempt) {
    auto done = co_await commit(stored);
    if (done || attempt == max_content_commits) co_return done;
    if (done.error().code != ErrorCode::unavailable && done.error().code != ErrorCode::ambiguous) co_return done;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pauses.next()));
    auto renewed = co_await plane.renew(std::move(stored));
    if (!renewed && renewed.error().code == ErrorCode::not_found) co_return done;  // The commit's error says why.
    HANSA_CO_TRY(stored, std::move(renewed));
  }
}

io::Task<Result<void>> link_staged(registry::BlobPlane& plane, registry::StagedContent& staged,
                                   oci::RepositoryName repository, oci::Digest digest, io::ByteSource& body) {
  HANSA_CO_RETURN_IF_ERROR(co_await staged.append(body, {}));
  HANSA_CO_TRY(auto stored, co_await plane.store(staged, digest));
  const CommitContent link = [&](registry::StoredBlob blob) { return plane.link(repository, std::move(blob)); };
  co_return co_await commit_with_retries(plane, std::move(stored), link);
}

// The record names the manifest as its own subject. Every version of the garbage collector keeps a manifest whose
// subject exists, whereas a retention policy could remove a tag.
Result<catalog::Plan> plan_keep(const catalog::Planning& planning, catalog::ManifestPut put) {
  auto manifest = std::make_shared<oci::Manifest>(*put.manifest);
  manifest->subject = oci::Descriptor{manifest->media_type, put.digest, manifest->size};
  put.manifest = std::move(manifest);
  return catalog::plan_put_manifest(planning, put);
}

// With `named`, the plan fails unless the record already names that content.
catalog::Planner plan_record(RecordChange change, std::optional<Content> named) {
  return [change = std::move(change), named](const catalog::Planning& planning) -> Result<catalog::Plan> {
    meta::Commit commit = catalog::empty_commit(planning);
    HANSA_TRY(const auto before, change(planning, commit));
    if (named && before != named) return make_error(ErrorCode::precondition, "the record names other content");
    return catalog::Plan{.commit = std::move(commit), .supply = std::nullopt};
  };
}

Result<bool> is_kept(catalog::Catalog& catalog, const Content& content) {
  HANSA_TRY(const auto manifest,
            catalog.read(&catalog::Snapshot::manifest, catalog::internal_repository(), content.manifest));
  return manifest.has_value();
}

}  // namespace

io::Task<Result<void>> upload_blob(const Ports& ports, oci::RepositoryName repository, oci::Digest digest,
                                   io::ByteSource& body) {
  const std::string id = "scan-" + ports.random.hex(upload_id_bytes);
  HANSA_CO_TRY(const auto staged, co_await ports.plane.stage(id, repository, digest.algorithm()));
  auto linked = co_await link_staged(ports.plane, *staged, std::move(repository), digest, body);
  if (linked) co_return linked;
  if (const auto discarded = co_await ports.plane.discard_staged(id); !discarded) {
    ports.log.warn("failed to discard an upload of the scanner", {{"error", discarded.error().message}});
  }
  co_return linked;
}

io::Task<Result<bool>> has_blob(const Ports& ports, oci::RepositoryName repository, oci::Digest digest) {
  HANSA_CO_TRY(const auto blob, ports.catalog.read(&catalog::Snapshot::blob, repository, digest));
  // A blob that has only a link may be about to be collected.
  if (!blob || !blob->referenced) co_return false;
  co_return co_await ports.plane.is_available(repository, digest);
}

io::Task<Result<void>> ensure_blob(const Ports& ports, oci::RepositoryName repository, oci::Digest digest,
                                   std::string_view bytes) {
  HANSA_CO_TRY(const bool present, co_await has_blob(ports, repository, digest));
  if (present) co_return {};
  io::MemorySource body(as_bytes(bytes));
  co_return co_await upload_blob(ports, std::move(repository), digest, body);
}

io::Task<Result<void>> commit_manifest(const Ports& ports, oci::RepositoryName repository, std::string body,
                                       ManifestPlanner plan) {
  catalog::ManifestPut put;
  put.repository = std::move(repository);
  put.digest = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(body));
  HANSA_CO_TRY(auto manifest, oci::parse_manifest(oci::media_type::image_manifest, as_bytes(body)));
  put.manifest = std::make_shared<const oci::Manifest>(std::move(manifest));
  HANSA_CO_TRY(auto stored, co_await ports.plane.put(put.repository, put.digest, std::move(body)));
  const auto planner = [&](const catalog::Planning& planning) { return plan(planning, planning.with_durability(put)); };
  const CommitContent commit = [&](registry::StoredBlob blob) {
    return ports.plane.commit(std::move(blob), {.planner = planner});
  };
  co_return co_await commit_with_retries(ports.plane, std::move(stored), commit);
}

KeptContent keep_for(std::string_view key, const oci::Digest& digest, std::uint64_t size) {
  const nlohmann::json manifest = {
      {"schemaVersion", 2},
      {"mediaType", oci::media_type::image_manifest},
      {"config", {{"mediaType", "application/vnd.hansa.scan.v1"}, {"digest", digest.text()}, {"size", size}}},
      {"layers", nlohmann::json::array()},
      {"annotations", {{"hansa.record", key}}}};
  std::string body = manifest.dump();
  const auto manifest_digest = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(body));
  return {.content = {.digest = digest, .size = size, .manifest = manifest_digest}, .manifest = std::move(body)};
}

io::Task<Result<void>> commit_with_content(const Ports& ports, KeptContent kept, RecordChange change) {
  HANSA_CO_TRY(const bool unchanged, is_kept(ports.catalog, kept.content));
  if (unchanged) {
    const auto done = co_await ports.catalog.submit(plan_record(change, kept.content));
    if (done) co_return {};
    if (done.error().code != ErrorCode::precondition) co_return done.error();
  }
  ManifestPlanner plan = [&](const catalog::Planning& planning, catalog::ManifestPut put) -> Result<catalog::Plan> {
    HANSA_TRY(catalog::Plan whole, plan_keep(planning, std::move(put)));
    HANSA_TRY(const auto before, change(planning, *whole.commit));
    if (before && before != kept.content) HANSA_RETURN_IF_ERROR(release_content(planning, *before, *whole.commit));
    return whole;
  };
  co_return co_await commit_manifest(ports, catalog::internal_repository(), kept.manifest, std::move(plan));
}

io::Task<Result<void>> commit_record(const Ports& ports, RecordChange change) {
  HANSA_CO_RETURN_IF_ERROR(co_await ports.catalog.submit(plan_record(std::move(change), std::nullopt)));
  co_return {};
}

Result<void> compare_leadership(const catalog::Planning& planning, const catalog::TaskLeadership& leadership,
                                meta::Commit& commit) {
  HANSA_TRY(const auto record, planning.view.get(leadership.key));
  if (!record || record->create != leadership.create) {
    return make_error(ErrorCode::denied, "the lease on " + leadership.key + " has ended");
  }
  commit.compares.push_back({leadership.key, leadership.create, meta::Compare::Field::create});
  return {};
}

Result<void> release_content(const catalog::Planning& planning, const Content& content, meta::Commit& commit) {
  auto deletion = catalog::plan_delete_manifest(planning, catalog::internal_repository(), content.manifest);
  // Content that is already gone needs no release.
  if (!deletion && deletion.error().code == ErrorCode::not_found) return {};
  if (!deletion) return std::move(deletion).error();
  std::ranges::move(deletion->commit->compares, std::back_inserter(commit.compares));
  std::ranges::move(deletion->commit->puts, std::back_inserter(commit.puts));
  std::ranges::move(deletion->commit->deletes, std::back_inserter(commit.deletes));
  return {};
}

}  // namespace hansa::scan
