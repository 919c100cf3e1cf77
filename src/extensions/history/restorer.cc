#include "extensions/history/restorer.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <numeric>
#include <utility>

#include "base/json_fields.h"
#include "base/oci/attachment.h"
#include "base/oci/image_walk.h"
#include "catalog/query/image_parts.h"
#include "catalog/query/reachability.h"
#include "registry/manifest_loader.h"
#include "registry/permissions.h"
#include "registry/plane/whole_blob.h"

namespace hansa::history {
namespace {

constexpr std::size_t max_named_attachments = 100;  // Of one item. The answer also has their number.

// Returns the time up to which values of tags may be missing, or 0.
Result<std::int64_t> dropped_until(catalog::Snapshot& view, const RestoreRequest& request) {
  HANSA_TRY(const auto dropped,
            catalog::find_or_default<catalog::DroppedActivity>(view, catalog::activity_dropped_key));
  return dropped.record.until_ms_of(request.repository ? request.repository->text() : request.name_space);
}

Error incomplete_history(std::int64_t until_ms) {
  return make_error(ErrorCode::wrong_state, Subject::request,
                    "the history is complete only from " + format_instant(until_ms) +
                        ", because earlier entries were dropped or this site was not the primary; name a later time or "
                        "a digest, or see what the remaining entries give with --allow-incomplete --dry-run");
}

Result<std::string> media_type_of(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest) {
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

// Returns the positions of the steps in the order of execution. Signatures precede their images, and tags return
// in the order of their pushes, which is all that a replication target can go by.
std::vector<std::size_t> order_of_steps(const std::vector<RestoreStep>& steps) {
  std::vector<std::size_t> order(steps.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::sort(order, {}, [&](std::size_t i) {
    const RestoreStep& step = steps[i];
    return std::tuple(!step.tag, step.tag && !oci::has_digest_form(*step.tag), step.order, i);
  });
  return order;
}

answers::RestoreItem describe_step(const RestoreStep& step, const char* outcome) {
  return {.repository = step.repository.text(),
          .tag = step.tag,
          .from = step.current,
          .to = step.target,
          .outcome = outcome};
}

Result<void> name_attachments(catalog::Snapshot& view, const oci::RepositoryName& name, const ImageContent& parts,
                              answers::RestoreItem& item) {
  for (const bool returns : {true, false}) {
    for (const oci::Digest& digest : returns ? parts.returning_referrers : parts.withdrawn_referrers) {
      if (item.attachments.size() == max_named_attachments) break;
      HANSA_TRY(const auto deleted, view.tombstone(name, digest));
      item.attachments.push_back({.digest = digest.text(),
                                  .artifact_type = deleted ? deleted->record.manifest.artifact_type : "",
                                  .restored = returns});
    }
  }
  const std::size_t count = parts.returning_referrers.size() + parts.withdrawn_referrers.size();
  if (count > max_named_attachments) item.more_attachments = count - max_named_attachments;
  return {};
}

// Returns the untagged indexes that list the referrer and were pushed after the time. A client that uses the referrers
// tag schema leaves one behind with each signature, and they would prevent the deletion.
Result<std::vector<oci::Digest>> newer_indexes_of(catalog::Snapshot& view, const RestoreStep& step,
                                                  std::int64_t to_ms) {
  std::vector<oci::Digest> newer;
  HANSA_TRY(const auto indexes,
            catalog::Reachability(view).indexes_of(step.repository, *step.current, catalog::max_examined_owners));
  for (const oci::Digest& index : indexes) {
    HANSA_TRY(const auto stored, view.manifest_record(step.repository, index));
    HANSA_TRY(const bool retained, view.is_manifest_retained(step.repository, index));
    if (stored && !retained && stored->record.first_push_ms() > to_ms) newer.push_back(index);
  }
  return newer;
}

Result<catalog::Plan> plan_newer_removal(const catalog::Planning& planning, const RestoreStep& step, bool dry_run) {
  if (step.tag) return plan_delete_tag(planning, step.repository, *step.tag, step.current);
  // A dry run skips the checks below, because it has not removed the tags and indexes of the earlier steps.
  if (dry_run) return catalog::Plan{};
  HANSA_TRY(const auto tags, planning.view.tags_of(step.repository, *step.current, 1));
  if (tags.empty()) return plan_delete_manifest(planning, step.repository, *step.current);
  return make_error(ErrorCode::referenced, "it has the tag " + tags.front().text() + "; delete that first");
}

}  // namespace

io::Task<Result<answers::RestorePage>> Restorer::run() {
  if (request_.repository) HANSA_CO_RETURN_IF_ERROR(require_history(caller_, *request_.repository));
  std::string reference = request_.tag ? request_.tag->text() : request_.digest ? request_.digest->text() : "";
  HANSA_CO_TRY(const auth::Access who, co_await access_for("PUT", std::move(reference)));
  if (request_.repository) HANSA_CO_RETURN_IF_ERROR(registry::require_push(who, *request_.repository));
  const FindRight right_in = [&](const oci::RepositoryName& name) {
    if (!sees_history(caller_, name)) return RestoreRight::none;
    return who.may_push(name) ? RestoreRight::push : RestoreRight::see;
  };
  std::int64_t incomplete_until = 0;
  auto read = [&](catalog::Snapshot& view) -> Result<RestoreSteps> {
    HANSA_TRY(incomplete_until, dropped_until(view, request_));
    return restore_steps(view, request_, io::unix_ms(ports_.catalog.wall_time()), right_in);
  };
  HANSA_CO_TRY(const RestoreSteps page,
               co_await ports_.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(read)));
  const bool is_incomplete = request_.to_ms && *request_.to_ms < incomplete_until;
  if (is_incomplete && !request_.allow_incomplete) co_return incomplete_history(incomplete_until);
  end_state_.emplace(ports_.catalog, ports_.maintenance, who, request_, page);
  HANSA_CO_TRY(auto items, co_await take_steps(page));
  for (const oci::RepositoryName& name : page.denied) {
    items.push_back(describe_step({name, {}, {}, {}}, "failed"));
    items.back().reason = "you may not push to this repository, so it was not examined";
  }
  answers::RestorePage answer{.dry_run = request_.dry_run, .items = std::move(items)};
  if (is_incomplete) answer.incomplete_until = format_instant(incomplete_until);
  std::uint64_t previewed_bytes = request_.previewed_bytes;
  for (const auto& [name, content] : previewed_) previewed_bytes += bytes_beyond(content, {});
  if (!page.next.empty()) answer.next = request_.dry_run ? fmt::format("{} {}", previewed_bytes, page.next) : page.next;
  co_return answer;
}

io::Task<Result<std::vector<answers::RestoreItem>>> Restorer::take_steps(const RestoreSteps& page) {
  std::vector<answers::RestoreItem> items;
  for (const RestoreStep& step : page.steps) {
    items.push_back(describe_step(step, step.target ? "restored" : request_.remove_newer ? "removed" : "newer"));
    HANSA_CO_TRY(const std::string warning, co_await end_state_->removal_warning(step));
    if (!warning.empty()) items.back().warning = warning;
  }
  for (const std::size_t i : order_of_steps(page.steps)) {
    answers::RestoreItem& item = items[i];
    const Result<void> done = co_await take_step(page.steps[i], item);
    if (done) continue;
    // If the barrier fails too, the request ends. In an outage, each remaining step would wait and then fail.
    const ErrorCode code = done.error().code;
    if (code == ErrorCode::cancelled) co_return done.error();
    if (code == ErrorCode::unavailable || code == ErrorCode::ambiguous)
      HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.barrier());
    item = describe_step(page.steps[i], "failed");
    item.reason = done.error().subject == Subject::file ? "the storage failed" : done.error().message;
  }
  co_return items;
}

io::Task<Result<void>> Restorer::take_step(const RestoreStep& step, answers::RestoreItem& item) {
  if (step.has_wrong_time) {
    co_return make_error(
        ErrorCode::invalid,
        "a clock was wrong, so its value at that time is unknown; find the digest in the log and name it");
  }
  if (step.target) co_return co_await restore(step, item);
  if (request_.remove_newer) co_return co_await remove(step);
  co_return {};
}

io::Task<Result<auth::Access>> Restorer::access_for(const char* method, std::string reference) {
  if (!caller_.access_for) co_return caller_.access;
  co_return co_await caller_.access_for(method, std::move(reference));
}

io::Task<Result<ImageContent>> Restorer::content(const RestoreStep& step) {
  auto read = [&](catalog::Snapshot& view) { return content_of(view, step.repository, *step.target, step.moment); };
  co_return co_await ports_.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(read));
}

io::Task<Result<void>> Restorer::check_limit(const RestoreStep& step) {
  if (caller_.admin) co_return {};
  auto check = [&](catalog::Snapshot& view) -> Result<void> {
    HANSA_TRY(const bool is_owner, manages(manager_, view, caller_, step.repository.text()));
    return manager_.check_restore_limit(view, step.repository, is_owner);
  };
  co_return co_await ports_.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(check));
}

io::Task<Result<void>> Restorer::restore(const RestoreStep& step, answers::RestoreItem& outcome) {
  std::string reference = step.tag ? step.tag->text() : step.target->text();
  HANSA_CO_TRY(const auth::Access who, co_await access_for("PUT", std::move(reference)));
  HANSA_CO_RETURN_IF_ERROR(
      registry::require(who, step.current ? auth::Action::update : auth::Action::create, step.repository));
  HANSA_CO_RETURN_IF_ERROR(co_await check_limit(step));
  HANSA_CO_TRY(ImageContent parts, co_await content(step));
  if (!parts.available) {
    co_return make_error(ErrorCode::not_found,
                         "the image is gone: it was not kept, its time is over, or it was purged");
  }
  if (parts.lost_children > 0) {
    outcome.reason = fmt::format("the repository lacks {} of the manifests that the index lists", parts.lost_children);
  }
  if (parts.truncated) {
    outcome.reason =
        fmt::format("the image has more than {} parts or {} levels; restore the missing ones by their digests",
                    oci::max_image_manifests, oci::max_image_depth);
  }
  auto name = [&](catalog::Snapshot& view) { return name_attachments(view, step.repository, parts, outcome); };
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(name)));
  // The tag comes last, so that it never shows an incomplete image and a repetition finds what remains to be done.
  // Pull rules can judge only an image that is present.
  const bool is_judged = step.tag && ports_.hooks.judges_tag(step.repository, *step.tag, *step.target);
  if (step.tag && !is_judged && !parts.absent.empty() && parts.absent.back() == *step.target) parts.absent.pop_back();
  HANSA_CO_RETURN_IF_ERROR(co_await push_parts(step, parts));
  if (is_judged) {
    HANSA_CO_TRY(const std::string warning, co_await check_served(who, step, parts));
    if (!warning.empty()) outcome.reason += (outcome.reason.empty() ? "" : "; ") + warning;
  }
  if (step.tag) HANSA_CO_RETURN_IF_ERROR(co_await push(who, step, *step.target, true));
  if (std::exchange(may_exceed_quota_, false)) outcome.reason = "together with the earlier tags, it may exceed a quota";
  if (request_.dry_run) {
    const auto subject = step.tag ? oci::subject_of(step.tag->text(), *step.target) : std::nullopt;
    if (subject) previewed_subjects_.emplace(step.repository, *subject);
    co_return {};
  }
  // The parts are checked again, because garbage collection could remove them until the tag was set.
  HANSA_CO_TRY(parts, co_await content(step));
  co_return co_await push_parts(step, parts);
}

io::Task<Result<std::string>> Restorer::check_served(const auth::Access& who, const RestoreStep& step,
                                                     const ImageContent& parts) {
  if (request_.dry_run && (!parts.absent.empty() || previewed_subjects_.contains({step.repository, *step.target}))) {
    co_return std::string("the pull rules can be checked only after the image and its attachments have returned");
  }
  registry::Tagging tagging{who, step.repository, *step.tag, *step.target, step.current.has_value(), step.repository};
  co_return co_await ports_.hooks.before_tagging(std::move(tagging));
}

io::Task<Result<void>> Restorer::push_parts(const RestoreStep& step, const ImageContent& parts) {
  for (const oci::Digest& digest : parts.absent) {
    HANSA_CO_TRY(auth::Access who, co_await access_for("PUT", digest.text()));
    HANSA_CO_RETURN_IF_ERROR(co_await push(std::move(who), step, digest, false));
  }
  co_return {};
}

io::Task<Result<void>> Restorer::push(auth::Access who, const RestoreStep& step, const oci::Digest& digest,
                                      bool with_tag) {
  registry::ManifestPush manifest;
  manifest.reference = digest;
  HANSA_CO_TRY(manifest.media_type, ports_.catalog.read(media_type_of, step.repository, digest));
  HANSA_CO_TRY(manifest.body,
               co_await registry::read_whole_blob(ports_.plane, step.repository, digest, oci::max_manifest_size));
  manifest.check_sizes = false;  // The first push has checked them, or was an import.
  manifest.from_history = true;
  if (with_tag) {
    manifest.tags = {*step.tag};
    manifest.if_match = step.current;
    manifest.if_none_match = !step.current;
  }
  Result<void> pushed = co_await submit(who, step.repository, manifest);
  // After a refusal by a quota, the push is repeated and judged by the end state of the restore. A restore of a single
  // digest is not, because it replaces nothing.
  if (pushed || !registry::is_quota_refusal(pushed.error()) || (!request_.tag && !request_.to_ms)) co_return pushed;
  const auto end = co_await end_state_->bytes(step.repository);
  if (!end && end.error().code != ErrorCode::too_many) co_return end.error();
  manifest.end_state = end.value_or(registry::EndBytes{UINT64_MAX, UINT64_MAX});
  pushed = co_await submit(std::move(who), step.repository, std::move(manifest));
  if (pushed || end) co_return pushed;
  co_return std::move(pushed).error().with_context(fmt::format(
      "with more than {} tags and manifests, or an image with too many parts, what the restore replaces counts too",
      max_measured_rows));
}

io::Task<Result<void>> Restorer::submit(auth::Access who, const oci::RepositoryName& name,
                                        registry::ManifestPush push) {
  if (request_.dry_run) co_return co_await preview(std::move(who), name, std::move(push));
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.registry.put_manifest(std::move(who), name, std::move(push)));
  co_return {};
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
  HANSA_CO_TRY(const std::uint64_t added,
               co_await ports_.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(measure)));
  catalog::Usage::Content content = {{digest, manifest->size}};
  for (const catalog::ReferenceItem& item : catalog::references_of(*manifest)) {
    content.emplace(item.descriptor.digest, std::min(item.descriptor.size, catalog::max_counted_size));
  }
  // The rules are first asked with an upper bound, since earlier steps may share or replace content. If only the lower
  // bound passes, the step succeeds with a note.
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
                                .preview = most,
                                .end_state = push.end_state};
  Result<void> allowed = co_await ask_rules(write);
  if (!allowed && registry::is_quota_refusal(allowed.error()) && (push.end_state || !request_.to_ms)) {
    write.preview = {.earlier_bytes = added_bytes_, .added_bytes = added};
    allowed = co_await ask_rules(std::move(write));
    if (allowed) may_exceed_quota_ = true;
  }
  HANSA_CO_RETURN_IF_ERROR(std::move(allowed));
  added_ = std::move(assumed);
  added_bytes_ += added;
  previewed_[name].merge(content);
  co_return {};
}

io::Task<Result<void>> Restorer::ask_rules(registry::ManifestWrite write) {
  HANSA_CO_TRY(const registry::Amendment rules, co_await ports_.hooks.before_push(std::move(write)));
  auto ask = [&](catalog::Snapshot& view) {
    catalog::Plan plan;
    plan.commit.emplace();
    return rules ? rules({.view = view, .operation = {}}, plan) : Result<void>();
  };
  co_return co_await ports_.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(ask));
}

// Plans the delete itself, because Registry::delete_manifest() would apply an ordinary client's limit of kept changes.
io::Task<Result<void>> Restorer::remove_one(const RestoreStep& step) {
  const oci::Reference reference = step.tag ? oci::Reference(*step.tag) : oci::Reference(*step.current);
  HANSA_CO_TRY(const auth::Access who, co_await access_for("DELETE", oci::to_string(reference)));
  HANSA_CO_RETURN_IF_ERROR(registry::require(who, auth::Action::remove, step.repository));
  HANSA_CO_RETURN_IF_ERROR(co_await check_limit(step));
  registry::ManifestDeletion deletion{.who = who, .repository = step.repository, .reference = reference};
  HANSA_CO_TRY(const registry::Amendment rules, co_await ports_.hooks.before_deletion(std::move(deletion)));
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(catalog::Plan plan, plan_newer_removal(planning, step, request_.dry_run));
    plan.author = registry::author_of_write(who);
    plan.cause = catalog::cause::restore;
    if (rules) HANSA_RETURN_IF_ERROR(rules(planning, plan));
    return request_.dry_run ? catalog::Plan{} : std::move(plan);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.submit(std::move(planner), catalog::Weight::heavy));
  co_return {};
}

io::Task<Result<void>> Restorer::remove(const RestoreStep& step) {
  if (!step.tag && !request_.dry_run) {
    auto read = [&](catalog::Snapshot& view) { return newer_indexes_of(view, step, *request_.to_ms); };
    HANSA_CO_TRY(const auto indexes,
                 co_await ports_.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(read)));
    for (const oci::Digest& index : indexes) {
      const RestoreStep above{step.repository, std::nullopt, index, std::nullopt};
      HANSA_CO_RETURN_IF_ERROR(co_await remove_one(above));
    }
  }
  co_return co_await remove_one(step);
}

}  // namespace hansa::history
