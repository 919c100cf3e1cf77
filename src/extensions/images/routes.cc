#include "extensions/images/routes.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/io/wait.h"
#include "base/natural_order.h"
#include "base/strings.h"
#include "catalog/query/history.h"
#include "catalog/query/repository_kind.h"
#include "extensions/images/copy.h"
#include "extensions/images/deletion.h"
#include "extensions/images/guessed_order.h"
#include "extensions/images/operations.h"
#include "extensions/namespaces/caller.h"
#include "extensions/namespaces/plans.h"
#include "host/api/admin/serve.h"
#include "host/api/admin/step_access.h"
#include "host/api/api.h"
#include "registry/permissions.h"

namespace hansa::images {
namespace {

Agent agent_of(const Ports& ports, const api::Call& call) {
  return {ports.catalog, call.services.registry, ports.hooks, api::StepAccess(call), ports.history};
}

api::Reply<answers::ImageCopy> post_copy(Ports ports, api::AdminCall& call, requests::ImageCopy request) {
  request.target = request.to_repository.value_or(request.source);
  if (request.target == request.source && !request.tag) co_return invalid_field("tag", "is required");
  const Agent agent = agent_of(ports, call);
  HANSA_CO_TRY(request.reference, co_await whole_reference(agent, request.source, request.short_reference));
  HANSA_CO_TRY(auto answer, co_await copy_image(agent, request));
  if (!request.dry_run)
    call.audit("image_copied", request.target.text(), "from " + request.source.text() + "@" + answer.digest);
  co_return answer;
}

// Fails unless the caller can delete the namespace once it is empty, so that no image goes in vain.
io::Task<Result<void>> check_namespace(const Ports& ports, const api::Call& call, const std::string& name) {
  if (!call.caller.privileges.admin || !call.caller.privileges.account) {
    co_return make_error(ErrorCode::denied, Subject::request,
                         "only an administrator may delete a namespace, with a login or a key without scopes");
  }
  co_return co_await ports.catalog.read(catalog::Freshness::current, io::Pool::query,
                                        [&](catalog::Snapshot& view) -> Result<void> {
                                          HANSA_RETURN_IF_ERROR(namespaces::require_namespace(view, name));
                                          return {};
                                        });
}

Result<answers::Deletion> describe_deleted(const Ports& ports, const RepositoryDeletion& request,
                                           const Deleted& deleted, bool was_cache) {
  io::Duration kept_for = {};
  if (ports.history != nullptr && (request.is_namespace || !was_cache)) {
    HANSA_TRY(kept_for, ports.catalog.read(
                            [&](catalog::Snapshot& view) { return ports.history->keep_time(view, request.name); }));
    if (request.is_namespace) kept_for = ports.history->settings().minimum_of(kept_for);
  }
  answers::Deletion answer{.dry_run = request.dry_run,
                           .repositories = deleted.repositories,
                           .manifests = deleted.manifests,
                           .tags = deleted.tags,
                           .bytes = deleted.bytes,
                           .names = deleted.names,
                           .keep_content_seconds = std::chrono::ceil<std::chrono::seconds>(kept_for).count()};
  answer.next = deleted.next;
  return answer;
}

// The history never refuses a delete, but it refuses the pushes that follow too many of them (ADR 65).
Result<bool> fills_history(catalog::Snapshot& view, const Ports& ports, const oci::RepositoryName& name) {
  HANSA_TRY(const auto state, view.repository_state(name));
  HANSA_TRY(const std::uint64_t kept, catalog::History(view).kept_weight(auth::namespace_of(name)));
  return state && kept + state->manifests + state->tags >= ports.history->settings().max_kept_changes;
}

// Refuses a field of another kind of deletion, so that a mistake never deletes more than its sender meant.
Result<void> check_one_kind_of_deletion(const requests::ContentDeletion& sent) {
  if (sent.name_space) {
    const char* const other = sent.digest ? "digest" : sent.repository ? "repository" : sent.tag ? "tag" : nullptr;
    if (other != nullptr) return invalid_field(other, "cannot be combined with a namespace");
  }
  const bool is_image = sent.digest || sent.tag;
  if (is_image && !sent.last.empty()) return invalid_field("last", "cannot be combined with a digest or a tag");
  if (sent.digest && sent.tag) return invalid_field("tag", "cannot be combined with a digest");
  if (!is_image && sent.untagged.has_value()) return invalid_field("untagged", "needs a digest or a tag");
  if (!sent.name_space && !sent.repository) return invalid_field("repository", "is required");
  return {};
}

api::Reply<answers::Deletion> post_deletion(Ports ports, api::AdminCall& call, requests::ContentDeletion sent) {
  HANSA_CO_RETURN_IF_ERROR(check_one_kind_of_deletion(sent));
  const RepositoryDeletion request{.name = sent.name_space ? *sent.name_space : *sent.repository,
                                   .is_namespace = sent.name_space.has_value(),
                                   .dry_run = sent.dry_run,
                                   .last = sent.last};
  const Agent agent = agent_of(ports, call);
  HANSA_CO_TRY(const bool was_cache, ports.catalog.read(catalog::is_cache, request.name));
  if (sent.digest || sent.tag) {
    const std::string reference = sent.digest ? sent.digest->text() : sent.tag->text();
    HANSA_CO_TRY(const oci::Reference whole, co_await whole_reference(agent, request.name, reference));
    const ImageDeletion image{request.name, whole, sent.untagged.value_or(false), request.dry_run};
    HANSA_CO_TRY(const Deleted deleted, co_await delete_image(agent, image));
    co_return describe_deleted(ports, request, deleted, was_cache);
  }
  if (request.is_namespace) HANSA_CO_RETURN_IF_ERROR(co_await check_namespace(ports, call, request.name.text()));
  HANSA_CO_TRY(const Deleted deleted, co_await delete_repositories(agent, request));
  HANSA_CO_TRY(auto answer, describe_deleted(ports, request, deleted, was_cache));
  if (request.is_namespace || answer.keep_content_seconds == 0) co_return answer;
  HANSA_CO_TRY(const bool fills, ports.catalog.read(fills_history, ports, request.name));
  if (fills) {
    answer.warning =
        "this deletion fills the history, so pushes to the namespace may be refused until an "
        "administrator runs `hansa history purge " +
        request.name.text() + " --all`";
  }
  co_return answer;
}

api::Reply<answers::PushOrder> post_push_order(Ports ports, api::AdminCall& call, requests::PushOrderReview request) {
  const oci::RepositoryName& name = request.repository;
  HANSA_CO_RETURN_IF_ERROR(registry::require(call.access, auth::Action::read, name));
  const namespaces::Caller caller(call.caller, call.credentials);
  if (caller.role_in(auth::namespace_of(name)) != auth::Role::owner || !caller.may_change()) {
    co_return make_error(ErrorCode::denied, Subject::request,
                         "only an owner of the namespace or an administrator may review the order of pushes, with a "
                         "login or a key without scopes");
  }
  HANSA_CO_TRY(auto answer, co_await review_guessed_order(ports.catalog, ports.maintenance, name, request.confirm));
  if (!request.confirm.empty()) call.audit("push_order_confirmed", name.text());
  co_return answer;
}

Result<answers::DescribedTags> describe_tags(const Ports& ports, catalog::Snapshot& view,
                                             const oci::RepositoryName& name, std::vector<oci::Tag> tags) {
  answers::DescribedTags answer{.truncated = tags.size() > max_described_tags};
  std::ranges::sort(tags, {}, [](const oci::Tag& tag) { return std::pair(natural_key(tag.text()), tag); });
  tags.resize(std::min(tags.size(), max_described_tags));
  const auto& is_immutable = ports.maintenance.is_immutable;
  for (const oci::Tag& tag : tags) {
    HANSA_TRY(const auto current, view.tag(name, tag));
    if (!current) continue;
    answer.tags.push_back({.name = tag.text(),
                           .digest = current->manifest.digest.text(),
                           .immutable = is_immutable && is_immutable(name, tag, current->manifest.digest)});
  }
  return answer;
}

// Clears `unchecked` of each tag for which the pull rules reach a verdict.
io::Task<Result<void>> check_pulls(policy::PullPolicy& pulls, registry::ManifestRead read,
                                   std::vector<answers::DescribedTag>& tags) {
  std::map<std::string, Result<std::string>> verdicts;
  for (answers::DescribedTag& tag : tags) {
    if (!verdicts.contains(tag.digest)) {
      HANSA_CO_TRY(read.digest, oci::Digest::parse(tag.digest));
      Result<std::string> verdict = co_await pulls.preview(read);
      if (!verdict && verdict.error().code == ErrorCode::cancelled) co_return std::move(verdict).error();
      verdicts.emplace(tag.digest, std::move(verdict));
    }
    const Result<std::string>& verdict = verdicts.at(tag.digest);
    tag.unchecked = !verdict;
    tag.blocked = verdict.value_or("");
  }
  co_return {};
}

api::Reply<answers::DescribedTags> get_tags(Ports ports, api::AdminCall& call, requests::TagDescriptions request) {
  const oci::RepositoryName& name = request.repository;
  HANSA_CO_RETURN_IF_ERROR(registry::require(call.access, auth::Action::read, name));
  const auto describe = [&](catalog::Snapshot& view) -> Result<answers::DescribedTags> {
    std::vector<oci::Tag> tags;
    if (request.digest) {
      HANSA_TRY(tags, view.tags_of(name, *request.digest, max_described_tags + 1));
      return describe_tags(ports, view, name, std::move(tags));
    }
    for (const std::string_view text : strings::split(request.names, ',')) {
      if (auto tag = oci::Tag::parse(text); tag && tags.size() <= max_described_tags) tags.push_back(*std::move(tag));
    }
    return describe_tags(ports, view, name, std::move(tags));
  };
  HANSA_CO_TRY(auto answer, co_await ports.catalog.read(catalog::Freshness::current, io::Pool::query, describe));
  if (!request.check_pulls || !ports.pulls.applies_to(name)) co_return answer;
  for (answers::DescribedTag& tag : answer.tags) tag.unchecked = true;
  const registry::ManifestRead read{.who = call.access, .repository = name, .digest = {}};
  const auto checked = co_await io::with_deadline(max_pull_check_time, check_pulls(ports.pulls, read, answer.tags));
  if (!checked && checked.error().code != ErrorCode::timeout) co_return checked.error();
  co_return answer;
}

template <class Request, class Answer>
using ImageHandler = api::Reply<Answer> (*)(Ports, api::AdminCall&, Request);

template <class Request, class Answer>
api::Reply<Answer> in_own_queue(std::shared_ptr<api::AdminLimits> queue, ImageHandler<Request, Answer> handler,
                                Ports ports, api::AdminCall& call, Request request) {
  using Rank = api::AdminLimits::Rank;
  if (call.caller.privileges.local) co_return co_await handler(ports, call, std::move(request));
  const std::string& user = call.access.identity().user;
  const Rank rank = call.caller.privileges.admin ? Rank::admin : user.empty() ? Rank::anonymous : Rank::user;
  HANSA_CO_TRY(const auto turn, co_await queue->take_turn(call.credentials.client + " " + user, rank, true));
  co_return co_await handler(ports, call, std::move(request));
}

template <class Request, class Answer>
api::Route serve_in_own_queue(const api::Operation<Request, Answer>& operation, ImageHandler<Request, Answer> handler,
                              Ports ports) {
  return api::serve(
      operation, std::bind_front(in_own_queue<Request, Answer>, std::make_shared<api::AdminLimits>(), handler, ports));
}

}  // namespace

std::vector<api::Route> routes(Ports ports) {
  return {serve_in_own_queue(operations::copy_image, post_copy, ports),
          serve_in_own_queue(operations::delete_images, post_deletion, ports),
          serve_in_own_queue(operations::review_push_order, post_push_order, ports),
          api::serve(operations::describe_tags, std::bind_front(get_tags, ports))};
}

}  // namespace hansa::images
