#include "extensions/events/outbox.h"

#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "extensions/events/records.h"

namespace hansa::events {
namespace {

// A manifest that a client or the mirror stores.
struct Update {
  oci::RepositoryName repository;
  oci::Digest digest;
  std::string media_type;                   // Empty if `body` is null.
  std::shared_ptr<const std::string> body;  // May be null if the repository has the manifest.
  Cause cause;
};

Record make_record(std::string operation, io::WallTime time, Kind kind, const Image& image, Cause cause) {
  if (cause.user_agent.size() > max_recorded_user_agent) cause.user_agent.resize(max_recorded_user_agent);
  Record record;
  record.operation = std::move(operation);
  record.kind = kind;
  record.time = time;
  record.repository = image.repository;
  record.references = {image.reference};
  record.digest = image.digest;
  record.media_type = image.media_type;
  record.cause = std::move(cause);
  return record;
}

// Returns the tags that `commit` creates or moves, or else the digest if the commit creates the manifest. As in zot, a
// push that changes neither has no event. The commit compares each of these records, so the answer stays valid.
Result<std::vector<std::string>> changed_references(catalog::Snapshot& view, const meta::Commit& commit,
                                                    const Update& update, bool manifest_exists) {
  std::vector<std::string> references;
  bool creates_manifest = false;
  for (const meta::Put& put : commit.puts) {
    const catalog::KeyParts key = catalog::split_key(put.key);
    if (key.kind == catalog::KeyKind::manifest && !manifest_exists) creates_manifest = true;
    if (key.kind != catalog::KeyKind::tag) continue;
    HANSA_TRY(const oci::Tag tag, oci::Tag::parse(key.rest));
    HANSA_TRY(const auto current, view.tag(update.repository, tag));
    if (!current || current->manifest.digest != update.digest) references.push_back(tag.text());
  }
  if (references.empty() && creates_manifest) references.push_back(update.digest.text());
  return references;
}

// Returns true if `commit` stores the first manifest of the repository. Pushes write the push guard without comparing
// it, so the added compare lets only one of several concurrent pushes be the first.
Result<bool> claim_creation(catalog::Snapshot& view, const oci::RepositoryName& repository, meta::Commit& commit) {
  HANSA_TRY(const auto state, view.repository_state(repository));
  if (state && state->manifests + state->tombstones > 0) return false;
  HANSA_RETURN_IF_ERROR(catalog::compare_unchanged(view, catalog::keys::push_guard(repository), commit));
  return true;
}

Result<void> add_update(const catalog::Planning& planning, catalog::Plan& plan, const Update& update) {
  if (!plan.commit) return {};
  meta::Commit& commit = *plan.commit;
  HANSA_TRY(const auto existing, planning.view.manifest(update.repository, update.digest));
  if (!existing && !update.body) return {};
  HANSA_TRY(auto references, changed_references(planning.view, commit, update, existing.has_value()));
  if (references.empty()) return {};
  const Image image{
      update.repository.text(), {}, update.digest.text(), update.body ? update.media_type : existing->media_type};
  Record record = make_record(planning.operation, planning.wall, Kind::updated, image, update.cause);
  record.references = std::move(references);
  HANSA_TRY(record.created, claim_creation(planning.view, update.repository, commit));
  if (update.body && update.body->size() <= max_recorded_manifest) {
    record.manifest = *update.body;
    commit.puts.push_back(encode_record(record));
    if (meta::check_limits(commit)) return {};
    commit.puts.pop_back();
    record.manifest.clear();
  }
  record.stored_size = update.body ? update.body->size() : existing->size;
  commit.puts.push_back(encode_record(record));
  return {};
}

registry::Amendment amend_update(Update update) {
  return [update = std::move(update)](const catalog::Planning& planning, catalog::Plan& plan) {
    return add_update(planning, plan, update);
  };
}

Result<std::optional<catalog::ManifestState>> deleted_manifest(catalog::Snapshot& view,
                                                               const registry::ManifestDeletion& deletion) {
  const auto* tag = std::get_if<oci::Tag>(&deletion.reference);
  if (tag == nullptr) return view.manifest(deletion.repository, std::get<oci::Digest>(deletion.reference));
  HANSA_TRY(const auto state, view.tag(deletion.repository, *tag));
  return state ? std::optional(state->manifest) : std::nullopt;
}

Result<void> add_deletion(const catalog::Planning& planning, catalog::Plan& plan,
                          const registry::ManifestDeletion& deletion) {
  HANSA_TRY(const auto manifest, deleted_manifest(planning.view, deletion));
  if (!plan.commit || !manifest) return {};
  const Image image{
      deletion.repository.text(),
      std::visit([](const auto& reference) -> std::string { return reference.text(); }, deletion.reference),
      manifest->digest.text(), manifest->media_type};
  const Record record = make_record(planning.operation, planning.wall, Kind::deleted, image, cause_of(deletion.who));
  plan.commit->puts.push_back(encode_record(record));
  return {};
}

}  // namespace

io::Task<void> Outbox::record_lint_failure(Image image, std::string manifest, Cause cause) {
  if (!enabled_) co_return;
  catalog::Planner plan = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    Record record = make_record(planning.operation, planning.wall, Kind::lint_failed, image, cause);
    if (manifest.size() <= max_refused_manifest) record.manifest = manifest;
    meta::Commit commit{
        .operation = planning.operation, .compares = {}, .puts = {encode_record(record)}, .deletes = {}};
    commit.compares.push_back({.key = commit.puts.front().key, .equals = 0});
    return catalog::Plan{.commit = std::move(commit), .supply = std::nullopt};
  };
  const auto submitted = co_await catalog_.submit(std::move(plan));
  if (submitted) co_return;
  ++unrecorded_;
  log_.warn("failed to record an event", {{"repository", image.repository}, {"error", submitted.error().message}});
}

void Outbox::add_scan(meta::Commit& commit, const Image& image, const ScanSummary& summary) {
  if (!enabled_) return;
  Record record = make_record(commit.operation, catalog_.wall_time(), Kind::scanned, image, {});
  record.summary = summary;
  commit.puts.push_back(encode_record(record));
}

io::Task<Result<registry::Amendment>> Outbox::before_push(registry::ManifestWrite write) {
  if (!enabled_ || write.preview) co_return registry::Amendment();
  co_return amend_update({write.repository, write.digest, write.manifest->media_type, write.body, cause_of(write.who)});
}

io::Task<Result<registry::Amendment>> Outbox::before_deletion(registry::ManifestDeletion deletion) {
  if (!enabled_) co_return registry::Amendment();
  co_return registry::Amendment(
      [deletion = std::move(deletion)](const catalog::Planning& planning, catalog::Plan& plan) {
        return add_deletion(planning, plan, deletion);
      });
}

registry::Amendment Outbox::before_mirroring(registry::MirroredWrite write) {
  if (!enabled_) return nullptr;
  return amend_update(
      {write.repository, write.digest, write.manifest ? write.manifest->media_type : "", write.body, {}});
}

}  // namespace hansa::events
