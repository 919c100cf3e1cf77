#include "extensions/images/copy.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/io/byte_source.h"
#include "base/request.h"
#include "catalog/plan/plan_namespace.h"
#include "catalog/query/usage.h"
#include "extensions/images/pulled_image.h"
#include "registry/manifest_loader.h"
#include "registry/permissions.h"

namespace hansa::images {
namespace {

struct MergedList {
  std::string manifest;
  std::string config = {};  // A new blob that the manifest needs, or empty.
};

// cosign cannot add to a list unless its configuration names every layer. Those are not compressed.
MergedList with_matching_config(Json manifest) {
  Json layers = Json::array();
  for (const Json& layer : json_member(manifest, "layers")) layers.push_back(json_string(layer, "digest"));
  const Json rootfs = {{"type", "layers"}, {"diff_ids", std::move(layers)}};
  std::string config = format_json(Json{{"architecture", ""}, {"os", ""}, {"rootfs", rootfs}});
  manifest["config"] = {{"mediaType", json_string(json_member(manifest, "config"), "mediaType")},
                        {"digest", oci::Digest::compute(oci::Algorithm::sha256, as_bytes(config)).text()},
                        {"size", config.size()}};
  return {format_json(manifest), std::move(config)};
}

// Returns a manifest with the entries of `kept` and then the others of `added`. It is one of the two if that suffices.
// A signature of cosign is an annotation of its layer, so whole entries are compared.
MergedList with_entries_of(const std::string& kept, const std::string& added, const char* list) {
  Json merged = parse_json(kept);
  const Json other = parse_json(added);
  if (!merged.is_object() || !other.is_object()) return {};
  std::set<std::string> known;
  for (const Json& entry : json_member(merged, list)) known.insert(format_json(entry));
  const std::size_t before = known.size();
  for (const Json& entry : json_member(other, list)) {
    if (known.insert(format_json(entry)).second) merged[list].push_back(entry);
  }
  if (known.size() == before) return {kept};
  if (json_member(merged, list) == json_member(other, list)) return {added};
  const std::string type = json_string(json_member(merged, "config"), "mediaType");
  const bool names_layers =
      type == oci::media_type::image_config || type == "application/vnd.docker.container.image.v1+json";
  return names_layers ? with_matching_config(std::move(merged)) : MergedList{format_json(merged)};
}

answers::ImageCopy describe_copy(const CopyRequest& request, const Part& root, const PulledImage& image,
                                 const SkippedAttachments& skipped) {
  catalog::Usage::Content content;
  for (const Part& part : image.parts) {
    content.emplace(part.digest, part.body->size());
    for (const oci::Descriptor& blob : part.manifest->blobs) content.emplace(blob.digest, blob.size);
  }
  std::uint64_t bytes = 0;
  for (const auto& [digest, size] : content) bytes += std::min(size, catalog::max_counted_size);
  const auto attachments = static_cast<std::size_t>(std::ranges::count_if(image.parts, &Part::is_attachment));
  std::vector<answers::SkippedAttachment> omitted;
  for (const auto& [digest, type] : skipped.types) omitted.push_back({.digest = digest.text(), .artifact_type = type});
  return {.dry_run = request.dry_run,
          .repository = request.target.text(),
          .tag = request.tag,
          .digest = root.digest.text(),
          .replaced = root.replaces,
          .manifests = image.parts.size() - attachments,
          .attachments = attachments,
          .missing = image.missing,
          .skipped = std::move(omitted),
          .bytes = bytes};
}

// Adds the reason of the access policy to a refusal, as the answer to a client's push does.
Result<void> with_policy_reason(Result<void> allowed, const auth::Access& who, auth::Action action,
                                const oci::RepositoryName& name) {
  if (allowed || allowed.error().code != ErrorCode::denied) return allowed;
  Error error = std::move(allowed).error();
  const std::string reason = who.policy()->denial_message(who.identity(), action, name);
  if (!reason.empty()) error.message += "; " + reason;
  return error;
}

io::Task<Result<auth::Access>> access_in_copy(const Agent& agent, bool dry_run, std::string method,
                                              std::string reference) {
  HANSA_CO_TRY(auth::Access who, co_await agent.access_for(method, std::move(reference)));
  who.options.is_preview = dry_run && (method == "GET" || method == "HEAD");
  who.options.mirror = {.registry = {}, .via = {}, .waits = true};  // A cache must fetch every part.
  co_return who;
}

class Copy {
 public:
  Copy(const Agent& agent, const CopyRequest& request) : agent_(agent), request_(request), target_(request.target) {}

  io::Task<Result<answers::ImageCopy>> run() {
    const std::string named = request_.tag ? request_.tag->text() : oci::to_string(request_.reference);
    HANSA_CO_TRY(const auth::Access who, co_await agent_.access_for("PUT", named));
    HANSA_CO_RETURN_IF_ERROR(
        with_policy_reason(registry::require_push(who, target_), who, auth::Action::create, target_));
    HANSA_CO_RETURN_IF_ERROR(co_await agent_.registry.admit_push(who, target_));
    reads_target_ = who.may(auth::Action::read, target_);
    HANSA_CO_TRY(const auto began, co_await agent_.catalog.barrier());
    HANSA_CO_TRY(Part root, co_await pull_part(agent_, request_.source, request_.reference));
    PulledImage image{.parts = {root}};
    if (request_.source != target_) {
      HANSA_CO_TRY(image, co_await pull_image(agent_, request_.source, root, skipped_));
    }
    auto recheck = [&](catalog::Snapshot& view) { return require_not_deleted(view, root, began.revision); };
    HANSA_CO_RETURN_IF_ERROR(
        co_await agent_.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(recheck)));
    root.tag = request_.tag;
    HANSA_CO_RETURN_IF_ERROR(co_await settle_tag(root));
    std::vector<Part> parts = image.parts;
    for (Part& part : parts) HANSA_CO_RETURN_IF_ERROR(co_await settle_tag(part));
    HANSA_CO_TRY(const bool judges_copy, co_await must_judge_copy(root, image));
    // The tag comes after the attachments, so that no client finds the image without its signatures.
    if (root.tag && !parts.back().is_attachment && !judges_copy) parts.pop_back();
    if (root.tag) parts.push_back(root);
    HANSA_CO_RETURN_IF_ERROR(co_await check_all(parts));
    std::erase_if(image.parts, std::bind_front(&Copy::is_skipped, this));
    answers::ImageCopy answer = describe_copy(request_, root, image, skipped_);
    if (!reads_target_) answer.replaced.reset();
    if (!judges_copy) {
      HANSA_CO_TRY(answer.warning, co_await check_served(who, root, request_.source));
    } else if (request_.dry_run) {
      answer.warning = "the pull rules of " + target_.text() + " can be checked only after the image has been fetched";
    }
    if (request_.dry_run) co_return answer;
    if (root.replaces) HANSA_CO_RETURN_IF_ERROR(require_replace(root));
    for (const Part& part : parts) {
      if (judges_copy && &part == &parts.back()) {
        HANSA_CO_TRY(answer.warning, co_await check_served(who, root, target_));
      }
      HANSA_CO_RETURN_IF_ERROR(co_await push(part));
    }
    co_return answer;
  }

 private:
  // Returns true if the target's pull rules must wait for the copy, because a cache has not stored all parts yet.
  io::Task<Result<bool>> must_judge_copy(const Part& root, const PulledImage& image) const {
    if (!root.tag || request_.source == target_ || !agent_.hooks.judges_tag(target_, *root.tag, root.digest))
      co_return false;
    auto lacks_part = [&](catalog::Snapshot& view) -> Result<bool> {
      for (const Part& part : image.parts) {
        HANSA_TRY(const auto stored, view.manifest(request_.source, part.digest));
        if (!stored) return true;
      }
      return false;
    };
    co_return co_await agent_.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(lacks_part));
  }

  // Asks the target's pull rules about the image in `stored_in`. See registry::Hooks::before_tagging().
  io::Task<Result<std::string>> check_served(const auth::Access& who, const Part& root,
                                             const oci::RepositoryName& stored_in) const {
    if (!root.tag) co_return std::string();
    registry::Tagging tagging{who, target_, *root.tag, root.digest, root.replaces.has_value(), stored_in};
    for (const auto& [digest, type] : skipped_.types) tagging.omitted.insert(digest);
    co_return co_await agent_.hooks.before_tagging(std::move(tagging));
  }

  // A deletion takes the root first, so the walk has missed no part if the root has stayed.
  Result<void> require_not_deleted(catalog::Snapshot& view, const Part& root, catalog::Revision since) const {
    HANSA_TRY(const auto deleted, view.tombstone(request_.source, root.digest));
    if (!deleted || deleted->record.deleted_at(deleted->mod) <= since) return {};
    return make_error(ErrorCode::wrong_state, Subject::manifest,
                      request_.source.text() + "@" + root.digest.text() + " has just been deleted; restore it first");
  }

  Result<void> require_replace(const Part& part) const {
    if (request_.replace) return {};
    return field_error(ErrorCode::exists, "replace",
                       target_.text() + ":" + part.tag->text() + " points to " +
                           (reads_target_ ? part.replaces->text() : "another image") +
                           "; allow replacing it (--replace), or choose another target");
  }

  // Finds what the part's tag replaces, and drops a tag that has its value already.
  io::Task<Result<void>> settle_tag(Part& part) {
    if (!part.tag) co_return {};
    auto read = [&](catalog::Snapshot& view) { return view.tag(target_, *part.tag); };
    HANSA_CO_TRY(const auto current,
                 co_await agent_.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(read)));
    if (!current) co_return {};
    part.replaces = current->manifest.digest;
    if (part.is_attachment && part.replaces != part.digest) HANSA_CO_RETURN_IF_ERROR(co_await merge(part));
    if (part.replaces != part.digest) co_return {};
    part.tag.reset();
    part.replaces.reset();
    co_return {};
  }

  // Keeps the signatures and referrers that the target has under the same tag. A bill of materials is not such a list.
  io::Task<Result<void>> merge(Part& part) {
    HANSA_CO_TRY(const Part own, co_await pull_part(agent_, target_, *part.replaces));
    if (own.manifest->kind != part.manifest->kind || part.tag->text().ends_with(".sbom"))
      co_return require_replace(part);
    merged_bytes_ += own.body->size();
    if (merged_bytes_ > max_copied_manifest_bytes) {
      co_return make_error(ErrorCode::too_large, Subject::manifest,
                           "the attachments of the image in " + target_.text() + " are too large; delete some");
    }
    const char* const list = own.manifest->kind == oci::ManifestKind::index ? "manifests" : "layers";
    auto combine = [&] { return with_entries_of(*own.body, *part.body, list); };
    const auto [body, config] = co_await registry::offload_if_large(own.body->size() + part.body->size(), combine);
    if (body == *part.body) co_return {};
    const auto digest = oci::Digest::compute(own.digest.algorithm(), as_bytes(body));
    HANSA_CO_TRY(const Part merged, co_await make_part(digest, own.manifest->media_type, body));
    for (const oci::Descriptor& blob : own.manifest->blobs) linked_.insert(blob.digest);
    if (!config.empty() && merged.manifest->config) new_configs_[merged.manifest->config->digest] = config;
    part.digest = merged.digest;
    part.body = merged.body;
    part.manifest = merged.manifest;
    co_return {};
  }

  // Returns the sizes that quotas need, as if the earlier parts had been pushed.
  Result<registry::WritePreview> measure(catalog::Snapshot& view, const Part& part) {
    const bool tags_children = part.tag && !part.is_attachment && !part.manifest->children.empty();
    registry::WritePreview preview{.earlier_bytes = added_bytes_,
                                   .earlier_tagged_bytes = tags_children ? new_layer_bytes_ : 0};
    HANSA_TRY(preview.added_bytes,
              catalog::Usage(view).added_by(auth::namespace_of(target_), part.digest, *part.manifest, &added_));
    added_bytes_ += preview.added_bytes;
    if (part.is_attachment || part.manifest->kind == oci::ManifestKind::index) return preview;
    for (const oci::Descriptor& blob : part.manifest->blobs) {
      HANSA_TRY(const auto present, view.blob(target_, blob.digest));
      if (!present && new_layers_.insert(blob.digest).second) new_layer_bytes_ += blob.size;
    }
    return preview;
  }

  io::Task<Result<auth::Access>> pusher_of(const Part& part) const {
    return agent_.access_for("PUT", part.tag ? part.tag->text() : part.digest.text());
  }

  Result<void> require_in_target(const auth::Access& who, auth::Action action) const {
    return with_policy_reason(registry::require(who, action, target_), who, action, target_);
  }

  // Asks what the commit of a push checks without a hook.
  Result<void> check_commit(catalog::Snapshot& view, const auth::Access& who, const Part& part) const {
    HANSA_TRY(const auto present, view.manifest(target_, part.digest));
    if (present && !part.tag) return {};
    if (registry::allowed_by(who, target_) == registry::AllowedBy::name_space) {
      meta::Commit dropped;
      HANSA_RETURN_IF_ERROR(catalog::require_open(view, auth::namespace_of(target_), dropped));
    }
    return agent_.history != nullptr ? agent_.history->admit(view, target_, !present) : Result<void>();
  }

  // The blobs that would have been mounted before count as open uploads, because the view lacks them.
  io::Task<Result<void>> check_mounts(const Part& part) {
    registry::UploadHook* const hook = agent_.hooks.upload_hook();
    std::uint64_t unattached = 0;
    for (const oci::Descriptor& blob : part.manifest->blobs) {
      if (linked_.contains(blob.digest) || !checked_blobs_.insert(blob.digest).second) continue;
      HANSA_CO_TRY(const auth::Access who, co_await agent_.access_for("POST", blob.digest.text()));
      HANSA_CO_RETURN_IF_ERROR(require_in_target(who, auth::Action::create));
      if (hook == nullptr) continue;
      const registry::UploadGrowth growth{target_, blob.size, unattached, mounted_bytes_, blob.digest};
      HANSA_CO_RETURN_IF_ERROR(co_await hook->before_growth(growth));
      auto count = [&](catalog::Snapshot& view) -> Result<void> {
        HANSA_TRY(const auto present, view.blob(target_, blob.digest));
        HANSA_TRY(const auto uses, catalog::Usage(view).uses_of(auth::namespace_of(target_), blob.digest, blob.size));
        if (!present) unattached += blob.size;
        if (uses.stored == 0) mounted_bytes_ += blob.size;
        return {};
      };
      HANSA_CO_RETURN_IF_ERROR(
          co_await agent_.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(count)));
    }
    co_return {};
  }

  io::Task<Result<void>> check(const Part& part) {
    HANSA_CO_TRY(const auth::Access who, co_await pusher_of(part));
    HANSA_CO_RETURN_IF_ERROR(require_in_target(who, part.replaces ? auth::Action::update : auth::Action::create));
    registry::ManifestWrite write{who, target_, part.digest, {}, part.manifest, part.body};
    if (part.tag) write.tags = {*part.tag};
    auto sizes = [&](catalog::Snapshot& view) { return measure(view, part); };
    HANSA_CO_TRY(write.preview,
                 co_await agent_.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(sizes)));
    HANSA_CO_TRY(const registry::Amendment rules, co_await agent_.hooks.before_push(std::move(write)));
    auto ask = [&](catalog::Snapshot& view) -> Result<void> {
      HANSA_RETURN_IF_ERROR(ask_rules(view, rules));
      return check_commit(view, who, part);
    };
    HANSA_CO_RETURN_IF_ERROR(
        co_await agent_.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(ask)));
    if (request_.source == target_) co_return {};
    co_return co_await check_mounts(part);
  }

  bool is_skipped(const Part& part) const { return part.is_attachment && skipped_.types.contains(part.digest); }

  // Removes the attachments that are skipped, and their referrers.
  io::Task<Result<void>> check_all(std::vector<Part>& parts) {
    for (const Part& part : parts) {
      const oci::Manifest& manifest = *part.manifest;
      if (part.is_attachment && manifest.subject && skipped_.types.contains(manifest.subject->digest)) {
        skipped_.types.emplace(part.digest, manifest.artifact_type);
        continue;
      }
      Result<void> checked = co_await check(part);
      if (!checked && part.is_attachment) checked = skipped_.add(part.digest, manifest.artifact_type, checked.error());
      HANSA_CO_RETURN_IF_ERROR(std::move(checked));
    }
    std::erase_if(parts, std::bind_front(&Copy::is_skipped, this));
    co_return {};
  }

  io::Task<Result<void>> link(const oci::Digest& blob) {
    if (request_.source == target_ || linked_.contains(blob)) co_return {};
    HANSA_CO_TRY(const auth::Access who, co_await agent_.access_for("POST", blob.text()));
    if (new_configs_.contains(blob)) {
      io::BufferedSource config(new_configs_.at(blob));
      co_return co_await agent_.registry.push_blob(who, target_, blob, config);
    }
    // The target has the blob if an earlier attempt has copied it from another store.
    for (const oci::RepositoryName* from : {&request_.source, &target_}) {
      HANSA_CO_TRY(const bool mounted, co_await agent_.registry.mount_blob(who, target_, blob, *from));
      if (mounted) co_return {};
    }
    HANSA_CO_TRY(const auth::Access reader, co_await agent_.access_for("GET", ""));
    HANSA_CO_TRY(const auto content, co_await agent_.registry.get_blob(reader, request_.source, blob));
    blob::ReaderBody body(content.reader, 0);
    co_return co_await agent_.registry.push_blob(who, target_, blob, body);
  }

  io::Task<Result<void>> push(const Part& part) {
    for (const oci::Descriptor& blob : part.manifest->blobs) {
      HANSA_CO_RETURN_IF_ERROR(co_await link(blob.digest));
      linked_.insert(blob.digest);
    }
    for (const oci::Descriptor& blob : part.manifest->foreign) {
      const Result<void> linked = co_await link(blob.digest);
      if (!linked && linked.error().code != ErrorCode::not_found) co_return linked;
    }
    registry::ManifestPush manifest;
    manifest.reference = part.digest;
    manifest.media_type = part.manifest->media_type;
    manifest.body = *part.body;
    if (part.tag) manifest.tags = {*part.tag};
    manifest.if_match = part.replaces;
    manifest.if_none_match = part.tag && !part.replaces;
    HANSA_CO_TRY(const auth::Access who, co_await pusher_of(part));
    HANSA_CO_RETURN_IF_ERROR(co_await agent_.registry.put_manifest(who, target_, std::move(manifest)));
    co_return {};
  }

  const Agent& agent_;
  const CopyRequest& request_;
  const oci::RepositoryName& target_;
  bool reads_target_ = false;
  SkippedAttachments skipped_{.are_allowed = request_.skip_refused};
  std::set<oci::Digest> linked_;                    // The blobs that the target is known to have.
  std::map<oci::Digest, std::string> new_configs_;  // Those of the merged lists.
  std::size_t merged_bytes_ = 0;
  catalog::Usage::Content added_;  // What the checked parts add to the namespace.
  std::uint64_t added_bytes_ = 0;
  std::set<oci::Digest> new_layers_;  // What the checked platforms add to the repository.
  std::uint64_t new_layer_bytes_ = 0;
  std::set<oci::Digest> checked_blobs_;
  std::uint64_t mounted_bytes_ = 0;  // What those add to the namespace.
};

}  // namespace

io::Task<Result<answers::ImageCopy>> copy_image(const Agent& agent, const CopyRequest& request) {
  Agent acting = agent;
  acting.access_for = std::bind_front(access_in_copy, std::cref(agent), request.dry_run);
  Copy copy(acting, request);
  co_return co_await copy.run();
}

}  // namespace hansa::images
