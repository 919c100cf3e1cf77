#include "extensions/history/restorer.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/json_fields.h"
#include "registry/manifest_loader.h"
#include "registry/permissions.h"
#include "registry/plane/whole_blob.h"

namespace hansa::history {
namespace {

// Returns the time up to which values of tags may be missing, or 0.
Result<std::int64_t> dropped_until(catalog::Snapshot& view) {
  HANSA_TRY(const auto stored, view.get(catalog::activity_dropped_key));
  if (stored == nullptr) return std::int64_t{0};
  HANSA_TRY(const auto dropped, catalog::decode_dropped_activity(stored->value));
  return dropped.until_ms;
}

Result<std::string> media_type_of(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                  const oci::Digest& digest) {
  HANSA_TRY(auto view, catalog.snapshot());
  HANSA_TRY(const auto present, view.manifest(name, digest));
  if (present) return present->media_type;
  HANSA_TRY(const auto tombstone, view.tombstone(name, digest));
  if (tombstone) return tombstone->record.manifest.media_type;
  return make_error(ErrorCode::not_found, Subject::manifest, digest.text() + " was collected during the restore");
}

std::uint64_t bytes_beyond(const catalog::Usage::Content& content, const catalog::Usage::Content& counted) {
  std::uint64_t bytes = 0;
  for (const auto& one : content) bytes += counted.contains(one) ? 0 : one.second;
  return bytes;
}

}  // namespace

io::Task<Result<Json>> Restorer::run() {
  if (request_.repository) HANSA_CO_CHECK(require_history(caller_, *request_.repository));
  std::int64_t incomplete_until = 0;
  auto read = [&](catalog::Snapshot& view) -> Result<RestoreSteps> {
    HANSA_TRY(incomplete_until, dropped_until(view));
    return restore_steps(view, request_, io::unix_ms(ports_.catalog.wall_time()),
                         std::bind_front(sees_history, std::cref(caller_)));
  };
  HANSA_CO_TRY(const RestoreSteps page, co_await read_current(ports_.catalog, std::move(read)));
  Json answer = {{"dryRun", request_.dry_run}, {"items", Json::array()}};
  if (request_.to_ms && *request_.to_ms < incomplete_until)
    answer["incompleteUntil"] = format_instant(incomplete_until);
  for (const RestoreStep& step : page.steps) {
    Json item = {{"repository", step.repository.text()},
                 {"tag", json_of(step.tag)},
                 {"from", json_of(step.current)},
                 {"to", json_of(step.target)},
                 {"outcome", step.target             ? "restored"
                             : request_.remove_newer ? "removed"
                                                     : "newer"}};
    Result<void> done;
    if (step.has_wrong_time) {
      done =
          make_error(ErrorCode::invalid,
                     "a clock was wrong, so its value at that time is unknown; find the digest in the log and name it");
    } else if (step.target) {
      done = co_await restore(step, item);
    } else if (request_.remove_newer) {
      done = co_await remove(step);
    }
    if (!done) {
      // In an outage, the remaining steps would each wait and fail as well.
      const ErrorCode code = done.error().code;
      if (code == ErrorCode::cancelled) co_return done.error();
      if (code == ErrorCode::unavailable || code == ErrorCode::ambiguous)
        HANSA_CO_CHECK(co_await ports_.catalog.barrier());
      item["outcome"] = "failed";
      item["reason"] = done.error().subject == Subject::file ? "the storage failed" : done.error().message;
    }
    answer["items"].push_back(std::move(item));
  }
  std::uint64_t previewed_bytes = request_.previewed_bytes;
  for (const auto& [name, content] : previewed_) previewed_bytes += bytes_beyond(content, {});
  if (!page.next.empty())
    answer["next"] = request_.dry_run ? fmt::format("{} {}", previewed_bytes, page.next) : page.next;
  co_return answer;
}

io::Task<Result<auth::Access>> Restorer::access_for(const char* method, std::string reference) {
  if (!caller_.access_for) co_return caller_.access;
  co_return co_await caller_.access_for(method, std::move(reference));
}

io::Task<Result<ImageContent>> Restorer::content(const RestoreStep& step) {
  auto read = [&](catalog::Snapshot& view) { return content_of(view, step.repository, *step.target, request_.to_ms); };
  co_return co_await read_view(ports_.catalog, std::move(read));
}

io::Task<Result<void>> Restorer::check_limit(const RestoreStep& step) {
  if (caller_.admin) co_return Result<void>{};
  auto check = [&](catalog::Snapshot& view) -> Result<void> {
    HANSA_TRY(const bool is_owner, manages(manager_, view, caller_, step.repository.text()));
    return manager_.check_restore_limit(view, step.repository, is_owner);
  };
  co_return co_await read_view(ports_.catalog, std::move(check));
}

io::Task<Result<void>> Restorer::restore(const RestoreStep& step, Json& outcome) {
  HANSA_CO_TRY(const auth::Access who, co_await access_for("PUT", step.tag ? step.tag->text() : step.target->text()));
  HANSA_CO_CHECK(registry::require(who, step.current ? auth::Action::update : auth::Action::create, step.repository));
  HANSA_CO_CHECK(co_await check_limit(step));
  HANSA_CO_TRY(ImageContent parts, co_await content(step));
  if (!parts.available) {
    co_return make_error(ErrorCode::not_found,
                         "the image is gone: it was not kept, its time is over, or it was purged");
  }
  if (parts.lost_children > 0) {
    outcome["reason"] =
        fmt::format("the repository lacks {} of the manifests that the index lists", parts.lost_children);
  }
  if (parts.truncated) outcome["reason"] = "the image has too many parts; restore the missing ones by their digests";
  // The tag comes last, so that it never shows an incomplete image and a repetition finds what remains to be done.
  if (step.tag && !parts.absent.empty() && parts.absent.back() == *step.target) parts.absent.pop_back();
  HANSA_CO_CHECK(co_await push_parts(step, parts));
  if (step.tag) HANSA_CO_CHECK(co_await push(who, step, *step.target, true));
  if (std::exchange(may_exceed_quota_, false))
    outcome["reason"] = "together with the earlier tags, it may exceed a quota";
  if (request_.dry_run) co_return Result<void>{};
  // Until now, garbage collection could take an untagged part.
  HANSA_CO_TRY(parts, co_await content(step));
  co_return co_await push_parts(step, parts);
}

io::Task<Result<void>> Restorer::push_parts(const RestoreStep& step, const ImageContent& parts) {
  for (const oci::Digest& digest : parts.absent) {
    HANSA_CO_TRY(auth::Access who, co_await access_for("PUT", digest.text()));
    HANSA_CO_CHECK(co_await push(std::move(who), step, digest, false));
  }
  co_return Result<void>{};
}

io::Task<Result<void>> Restorer::push(auth::Access who, const RestoreStep& step, const oci::Digest& digest,
                                      bool with_tag) {
  registry::ManifestPush manifest;
  manifest.reference = digest;
  HANSA_CO_TRY(manifest.media_type, media_type_of(ports_.catalog, step.repository, digest));
  HANSA_CO_TRY(manifest.body,
               co_await registry::read_whole_blob(ports_.plane, step.repository, digest, oci::max_manifest_size));
  manifest.check_sizes = false;  // The first push has checked them, or was an import.
  manifest.from_history = true;
  if (with_tag) {
    manifest.tags = {*step.tag};
    manifest.if_match = step.current;
    manifest.if_none_match = !step.current;
  }
  if (request_.dry_run) co_return co_await preview(std::move(who), step.repository, std::move(manifest));
  HANSA_CO_CHECK(co_await ports_.registry.put_manifest(std::move(who), step.repository, std::move(manifest)));
  co_return Result<void>{};
}

io::Task<Result<void>> Restorer::preview(auth::Access who, const oci::RepositoryName& name,
                                         registry::ManifestPush push) {
  const oci::Digest digest = std::get<oci::Digest>(push.reference);
  const auto body = std::make_shared<const std::string>(std::move(push.body));
  HANSA_CO_TRY(oci::Manifest parsed, co_await registry::parse_manifest_body(push.media_type, body));
  const auto manifest = std::make_shared<const oci::Manifest>(std::move(parsed));
  catalog::Usage::Content assumed = added_;
  auto measure = [&](catalog::Snapshot& view) {
    return catalog::Usage(view).added_by(catalog::namespace_of(name.text()), digest, *manifest, &assumed);
  };
  HANSA_CO_TRY(const std::uint64_t added, co_await read_view(ports_.catalog, std::move(measure)));
  catalog::Usage::Content content = {{digest, manifest->size}};
  for (const catalog::ReferenceItem& item : catalog::references_of(*manifest)) {
    content.emplace(item.descriptor.digest, std::min(item.descriptor.size, catalog::max_counted_size));
  }
  // The earlier requests may have counted the same content, and the earlier tags may have replaced or shared some.
  const registry::WritePreview most{
      .earlier_bytes = request_.previewed_bytes + added_bytes_,
      .added_bytes = added,
      .earlier_tagged_bytes = request_.previewed_bytes + bytes_beyond(previewed_[name], content)};
  registry::ManifestWrite write{.who = std::move(who),
                                .repository = name,
                                .digest = digest,
                                .tags = std::move(push.tags),
                                .manifest = manifest,
                                .body = body,
                                .is_restore = true,
                                .preview = most};
  Result<void> allowed = co_await ask_rules(write);
  if (!allowed && registry::is_quota_refusal(allowed.error())) {
    write.preview = {.earlier_bytes = added_bytes_, .added_bytes = added};
    allowed = co_await ask_rules(std::move(write));
    if (allowed) may_exceed_quota_ = true;
  }
  HANSA_CO_CHECK(std::move(allowed));
  added_ = std::move(assumed);
  added_bytes_ += added;
  previewed_[name].merge(content);
  co_return Result<void>{};
}

io::Task<Result<void>> Restorer::ask_rules(registry::ManifestWrite write) {
  HANSA_CO_TRY(const registry::Amendment rules, co_await ports_.hooks.before_push(std::move(write)));
  auto ask = [&](catalog::Snapshot& view) {
    catalog::Plan plan;
    plan.commit.emplace();
    return rules ? rules({.view = view, .operation = {}}, plan) : Result<void>();
  };
  co_return co_await read_view(ports_.catalog, std::move(ask));
}

// Registry::delete_manifest() would apply the limit of kept changes of an ordinary client.
io::Task<Result<void>> Restorer::remove(const RestoreStep& step) {
  HANSA_CO_TRY(const auth::Access who, co_await access_for("DELETE", step.tag->text()));
  HANSA_CO_CHECK(registry::require(who, auth::Action::remove, step.repository));
  HANSA_CO_CHECK(co_await check_limit(step));
  registry::ManifestDeletion deletion{.who = who, .repository = step.repository, .reference = *step.tag};
  HANSA_CO_TRY(const registry::Amendment rules, co_await ports_.hooks.before_deletion(std::move(deletion)));
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(catalog::Plan plan, plan_delete_tag(planning, step.repository, *step.tag, step.current));
    plan.author = author_of(who.identity(), who.client());
    plan.cause = catalog::cause::restore;
    if (rules) HANSA_CHECK(rules(planning, plan));
    return request_.dry_run ? catalog::Plan{} : std::move(plan);
  };
  HANSA_CO_CHECK(co_await ports_.catalog.submit(std::move(planner), catalog::Weight::heavy));
  co_return Result<void>{};
}

}  // namespace hansa::history
