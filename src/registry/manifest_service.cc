#include "registry/manifest_service.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "registry/lost_parts.h"
#include "registry/permissions.h"

namespace hansa::registry {
namespace {

ManifestHead make_manifest_head(const catalog::ManifestState& state, bool stale) {
  return {.digest = state.digest, .media_type = state.media_type, .size = state.size, .stale = stale};
}

std::shared_ptr<const catalog::ManifestState> share_state(catalog::ManifestState state) {
  return std::make_shared<const catalog::ManifestState>(std::move(state));
}

Error lost_part_error(ErrorCode code, const oci::Digest& part) {
  return make_error(code, Subject::manifest,
                    "the image is damaged, because the data of " + part.text() +
                        " is lost; push the whole image again from another copy")
      .with_details({{"digest", part.text()}});
}

// Returns the tags of a push in request order, without duplicates.
std::vector<oci::Tag> distinct_tags(const ManifestPush& push) {
  std::vector<oci::Tag> tags;
  if (const auto* tag = std::get_if<oci::Tag>(&push.reference)) tags.push_back(*tag);
  for (const auto& tag : push.tags) {
    if (std::ranges::find(tags, tag) == tags.end()) tags.push_back(tag);
  }
  return tags;
}

// Fails if deleting the manifest would delete more than one tag. A push that adds a tag after this check conflicts with
// the deletion's commit, which is then planned again.
Result<void> require_no_tag_collision(const catalog::Planning& planning, const oci::RepositoryName& repository,
                                      const oci::Digest& digest) {
  HANSA_TRY(const auto tags, planning.view.tags_of(repository, digest, 2));
  if (tags.size() < 2) return {};
  return make_error(ErrorCode::exists, Subject::manifest,
                    "the manifest " + digest.text() + " has several tags, including " + tags[0].text() + " and " +
                        tags[1].text() + "; delete the tags first (detectManifestCollision)");
}

Result<void> require_unmodified(const catalog::Planning& planning, const oci::RepositoryName& repository,
                                const oci::Reference& reference, catalog::Revision since) {
  const auto* const tag = std::get_if<oci::Tag>(&reference);
  const std::string key = tag != nullptr ? catalog::keys::tag(repository, *tag)
                                         : catalog::keys::manifest(repository, std::get<oci::Digest>(reference));
  HANSA_TRY(const catalog::Revision mod, planning.view.mod_of(key));
  if (mod <= since) return {};
  return make_error(
      ErrorCode::wrong_state, Subject::manifest,
      oci::to_string(reference) + " of " + repository.text() + " has just been pushed, tagged or used; check it again");
}

// Computes the digest of `body`. For a push by digest, fails if the two digests differ.
Result<oci::Digest> verified_digest(const ManifestPush& push, const std::string& body) {
  const auto* expected = std::get_if<oci::Digest>(&push.reference);
  const auto algorithm = expected != nullptr ? expected->algorithm() : oci::Algorithm::sha256;
  const auto actual = oci::Digest::compute(algorithm, as_bytes(body));
  if (expected != nullptr && *expected != actual) {
    return make_error(ErrorCode::invalid, Subject::digest,
                      "the manifest has the digest " + actual.text() + ", not " + expected->text());
  }
  return actual;
}

// A new tag requires the create permission, and moving a tag requires update. The planner runs these checks, so that
// they see the same snapshot as the commit.
void set_permission_checks(catalog::ManifestPut& put, const auth::Access& who) {
  put.may_put_tag = [who, name = put.repository](const oci::Tag&, const oci::Digest* current) {
    return require(who, current == nullptr ? auth::Action::create : auth::Action::update, name);
  };
  if (!put.tags.empty()) return;
  put.may_put_manifest = [who, name = put.repository](bool exists) {
    return exists ? require_push(who, name) : require(who, auth::Action::create, name);
  };
}

}  // namespace

io::Task<Result<ManifestService::FoundManifest>> ManifestService::find(auth::Access who, oci::RepositoryName repository,
                                                                       oci::Reference reference, ReadMode freshness) {
  HANSA_CO_RETURN_IF_ERROR(require(who, auth::Action::read, repository));
  Result<meta::BarrierResult> begun = meta::BarrierResult{};
  if (const auto& passed = who.options.barrier) {
    begun = meta::BarrierResult{.revision = passed->revision, .round = passed->round};
  } else if (freshness == ReadMode::lease) {
    // A stale tag could deploy the wrong image (P3), which is worse than a pull that the client repeats.
    const auto deadline = std::holds_alternative<oci::Tag>(reference) ? std::nullopt : who.options.deadline;
    begun = co_await deps_.catalog.begin_read(repository.text(), deadline);
  } else {
    begun = co_await deps_.catalog.barrier();
  }
  if (begun) {
    if (auto cached = lookups_.find(*begun, repository, reference)) co_return FoundManifest{.state = std::move(cached)};
  }
  Result<catalog::ManifestState> state = catalog::ManifestState{};
  catalog::Revision revision = 0;
  {
    auto fresh = begun ? deps_.catalog.snapshot() : Result<catalog::Snapshot>(begun.error());
    if (!fresh && !deps_.reader.is_outage(fresh.error())) co_return std::move(fresh).error();
    if (!fresh) {
      auto found = co_await find_during_outage(repository, reference, std::move(fresh).error());
      const bool has_answer = found || !deps_.reader.is_outage(found.error());
      if (has_answer || freshness != ReadMode::lease || !ConsistentReader::is_late(begun)) co_return found;
      co_return co_await find(std::move(who), repository, reference, ReadMode::barrier_or_stale);
    }
    ReadView view{.snapshot = *std::move(fresh), .outage = std::nullopt};
    revision = view.snapshot.revision();
    state = require_manifest(view, repository, reference);
  }
  HANSA_CO_RETURN_IF_ERROR(co_await deps_.catalog.await_stable(repository.text(), revision));
  if (!state) co_return std::move(state).error();
  FoundManifest found{.state = share_state(*std::move(state))};
  lookups_.put(*begun, revision, repository, reference, found.state);
  co_return found;
}

io::Task<Result<ManifestService::FoundManifest>> ManifestService::find_during_outage(
    const oci::RepositoryName& repository, const oci::Reference& reference, Error outage) {
  if (deps_.peer_lookup != nullptr) {
    HANSA_CO_TRY(auto from_peer, co_await deps_.peer_lookup->find(repository, reference));
    if (from_peer) co_return FoundManifest{.state = share_state(*std::move(from_peer)), .renewable = false};
  }
  HANSA_CO_TRY(auto view, deps_.reader.stale_view(std::move(outage)));
  HANSA_CO_TRY(auto state, require_manifest(view, repository, reference));
  co_return FoundManifest{.state = share_state(std::move(state)), .renewable = false, .stale = true};
}

io::Task<Result<Amendment>> ManifestService::stable_refusal(io::Task<Result<Amendment>> hook) {
  auto amendment = co_await std::move(hook);
  if (!amendment) HANSA_CO_RETURN_IF_ERROR(co_await deps_.catalog.await_stable());
  co_return amendment;
}

PullHook* ManifestService::pull_hook(const oci::RepositoryName& repository) const {
  return deps_.hooks != nullptr ? deps_.hooks->pull_hook(repository) : nullptr;
}

void ManifestService::note_pin(const auth::Access& who, const oci::RepositoryName& repository,
                               const oci::Reference& reference) {
  const auto* const digest = std::get_if<oci::Digest>(&reference);
  if (deps_.pulls == nullptr || digest == nullptr || !who.options.may_run_image || who.options.reads_cache) return;
  PullHook* const hook = pull_hook(repository);
  if (hook != nullptr && who.may_push(repository) && hook->reads_own_push({who, repository, *digest})) return;
  deps_.pulls->note_pin(repository, *digest);
}

io::Task<Result<ManifestHead>> ManifestService::head(auth::Access who, oci::RepositoryName repository,
                                                     oci::Reference reference) {
  // A tag protects its manifest, and the manifest gets a new grace period when the tag is removed.
  const bool tagged = std::holds_alternative<oci::Tag>(reference);
  const bool renews = !tagged && who.may_be_pushing(repository);
  // A renewal depends on the GC clock, which a lease does not keep current.
  const ReadMode freshness = renews ? ReadMode::barrier_or_stale : ReadMode::lease;
  HANSA_CO_TRY(const auto found, co_await find(who, repository, reference, freshness));
  // A host that has the content from another repository would otherwise run it (RFC 9110, section 9.3.2).
  if (PullHook* hook = pull_hook(repository); hook != nullptr && is_head_judged(who, repository)) {
    ManifestRead read{.who = who, .repository = repository, .digest = found.state->digest};
    HANSA_CO_RETURN_IF_ERROR(co_await deps_.reader.once_stable(hook->check(std::move(read))));
  }
  // After a 200 this client would send nothing, and its push could not repair the image.
  if (oci::decides_push(who.options.head_purpose) && found.renewable && who.may_be_pushing(repository)) {
    const auto lost =
        co_await find_lost_part(deps_.catalog, deps_.plane, repository, found.state->digest, ImageParts::all);
    if (lost) co_return lost_part_error(ErrorCode::not_found, *lost);
  }
  // Another registry's periodic sync asks for all tags, which would make them look equally popular.
  if (deps_.pulls != nullptr && !renews && who.options.mirror.via.empty() && !who.options.is_preview) {
    deps_.pulls->note_use(repository, found.state->digest, std::get_if<oci::Tag>(&reference));
  }
  if (is_head_judged(who, repository)) note_pin(who, repository, reference);
  if (found.renewable && renews) {
    // The client may reference the manifest in its next push, so it must not be collected until then (H6).
    bool needs_renewal = true;
    catalog::Planner plan = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
      HANSA_TRY(const catalog::Plan renewal, plan_renew_manifest(planning, repository, found.state->digest));
      needs_renewal = renewal.commit.has_value();
      return plan_confirm_manifest(planning, repository, found.state->digest);
    };
    auto renewed = co_await deps_.catalog.submit(std::move(plan), catalog::Weight::light, repository.text());
    if (!renewed && renewed.error().code == ErrorCode::not_found) co_return no_manifest(repository, reference);
    // The client may only be pulling, which must work while the store is full, or if only the confirmation fails. A
    // later push checks its references.
    if (!renewed && needs_renewal && renewed.error().code != ErrorCode::out_of_space) co_return renewed.error();
  } else if (!tagged && deps_.recent_pulls != nullptr) {
    // A client that has the image in its cache sends only a HEAD request.
    deps_.recent_pulls->note(repository, found.state->digest);
  }
  co_return make_manifest_head(*found.state, found.stale);
}

// Main path: the pull of a manifest.
io::Task<Result<ManifestContent>> ManifestService::get(auth::Access who, oci::RepositoryName repository,
                                                       oci::Reference reference) {
  std::string client = quota_key(who.identity().user, who.client());
  const bool is_use = !who.options.is_preview;
  PullHook* const hook = pull_hook(repository);

  // 1. Check the permission, and resolve the reference in a view that has every acknowledged push.
  HANSA_CO_TRY(const auto found, co_await find(who, repository, reference, ReadMode::lease));

  // 2. Apply the pull rules, which may refuse an unsigned or vulnerable image.
  if (hook != nullptr) {
    ManifestRead read{.who = who, .repository = repository, .digest = found.state->digest};
    HANSA_CO_RETURN_IF_ERROR(co_await deps_.reader.once_stable(hook->check(std::move(read))));
  }

  // 3. Tell garbage collection that the manifest is in use, because it may have no tag.
  if (deps_.recent_pulls != nullptr && is_use && std::holds_alternative<oci::Digest>(reference)) {
    deps_.recent_pulls->note(repository, found.state->digest);
  }
  note_pin(who, repository, reference);

  // 4. Load the body, which is stored as a blob, and count the pull.
  HANSA_CO_TRY(auto body,
               co_await deps_.loader.load(repository, found.state->digest, found.state->size, std::move(client)));
  if (deps_.pulls != nullptr && is_use) {
    deps_.pulls->count_pull(repository, found.state->digest, std::get_if<oci::Tag>(&reference));
  }
  co_return ManifestContent{.head = make_manifest_head(*found.state, found.stale), .body = std::move(body)};
}

// Main path: the push of a manifest.
io::Task<Result<ManifestPushed>> ManifestService::put(auth::Access who, oci::RepositoryName repository,
                                                      ManifestPush push) {
  // 1. Check the caller, and parse and hash the body.
  HANSA_CO_RETURN_IF_ERROR(require_push(who, repository));
  auto tags = distinct_tags(push);
  if (tags.size() > max_tags_per_push) {
    co_return make_error(ErrorCode::too_many, Subject::tag,
                         fmt::format("a push may set at most {} tags", max_tags_per_push));
  }
  auto body = std::make_shared<const std::string>(std::move(push.body));
  const std::uint64_t size = body->size();
  oci::Digest digest;
  auto parse = [&push, &body, &digest]() -> Result<oci::Manifest> {
    HANSA_TRY(auto parsed, oci::parse_manifest(push.media_type, as_bytes(*body)));
    HANSA_TRY(digest, verified_digest(push, *body));
    return parsed;
  };
  HANSA_CO_TRY(auto parsed, co_await offload_if_large(size, std::move(parse)));
  auto manifest = std::make_shared<const oci::Manifest>(std::move(parsed));
  // A client that only adds a tag has asked for none of the blobs.
  if (who.options.origin) {
    const auto lost = co_await find_lost_part(deps_.catalog, deps_.plane, repository, digest, ImageParts::own_blobs);
    if (lost) co_return lost_part_error(ErrorCode::missing_reference, *lost);
  }

  // 2. Ask the features. They may refuse the push now, or return an amendment for its commit.
  Amendment amendment;
  if (deps_.hooks != nullptr) {
    ManifestWrite write{
        .who = who, .repository = repository, .digest = digest, .tags = tags, .manifest = manifest, .body = body};
    write.is_restore = push.from_history;
    write.end_state = push.end_state;
    HANSA_CO_TRY(amendment, co_await stable_refusal(deps_.hooks->before_push(std::move(write))));
  }

  // 3. Store the body as a blob.
  HANSA_CO_TRY(auto stored, co_await deps_.plane.put(repository, digest, *body));

  // 4. Describe the change. plan_change() in catalog/change.cc lists what its commit will contain.
  catalog::ManifestPut put{.repository = repository,
                           .digest = digest,
                           .manifest = manifest,
                           .tags = tags,
                           .receipts = {},  // Each attempt of step 5 supplies them.
                           .user = who.identity().user,
                           .if_match = push.if_match,
                           .if_none_match = push.if_none_match,
                           .may_put_tag = nullptr,
                           .may_put_manifest = nullptr,
                           .check_sizes = push.check_sizes};
  put.credential = credential_of(who.identity());
  put.from_history = push.from_history;
  put.pushed = push.pushed;
  put.imported_from = push.imported_from;
  if (push.into_cache) put.source.kind = catalog::RepositoryKind::cache;
  set_permission_checks(put, who);
  const auto plan_push = [&put](const catalog::Planning& planning) {
    auto plan = plan_put_manifest(planning, planning.with_durability(put));
    if (plan) plan->queues = !put.from_history;  // A restore reads the history, which lacks pending writes.
    return plan;
  };
  // An amendment may read the whole repository, as a quota does.
  const catalog::Weight weight = amendment ? catalog::Weight::heavy : planning_weight(*manifest);
  catalog::Change change{.planner = plan_push,
                         .author = author_of_write(who),
                         .name_space = allowing_namespace(repository, allowed_by(who, repository)),
                         .hooks = std::move(amendment),
                         .weight = weight};

  // 5. Replicate the body, and commit.
  HANSA_CO_RETURN_IF_ERROR(co_await deps_.plane.commit(std::move(stored), std::move(change)));
  deps_.loader.cache(digest, std::move(body));
  ManifestPushed pushed{.digest = digest, .subject = std::nullopt, .tags = std::move(tags)};
  if (manifest->subject) pushed.subject = manifest->subject->digest;
  co_return pushed;
}

io::Task<Result<void>> ManifestService::remove(auth::Access who, oci::RepositoryName repository,
                                               oci::Reference reference) {
  HANSA_CO_RETURN_IF_ERROR(require(who, auth::Action::remove, repository));
  const bool detect = who.detects_collisions(repository);
  const catalog::Revision since = who.options.unmodified_since;
  const auto plan = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    if (since != 0) HANSA_RETURN_IF_ERROR(require_unmodified(planning, repository, reference, since));
    if (const auto* tag = std::get_if<oci::Tag>(&reference)) return plan_delete_tag(planning, repository, *tag);
    const auto& digest = std::get<oci::Digest>(reference);
    if (detect) HANSA_RETURN_IF_ERROR(require_no_tag_collision(planning, repository, digest));
    return plan_delete_manifest(planning, repository, digest);
  };
  catalog::Change change{.planner = plan, .author = author_of_write(who)};
  if (deps_.hooks != nullptr) {
    ManifestDeletion deletion{.who = who, .repository = repository, .reference = reference};
    HANSA_CO_TRY(change.hooks, co_await stable_refusal(deps_.hooks->before_deletion(std::move(deletion))));
  }
  auto done = co_await deps_.deleter.submit(repository, std::move(change));
  if (done) co_return {};
  if (done.error().code != ErrorCode::not_found) co_return done.error();
  co_return co_await deps_.reader.fresh_not_found_error(repository, no_manifest(repository, reference));
}

}  // namespace hansa::registry
