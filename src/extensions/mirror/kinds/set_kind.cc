#include "extensions/mirror/kinds/set_kind.h"

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "catalog/drop_cache.h"
#include "catalog/internal_repository.h"
#include "catalog/plan/plan_kind.h"
#include "catalog/plan/plan_mirror.h"
#include "extensions/mirror/kinds/explain.h"
#include "extensions/mirror/kinds/losses.h"
#include "extensions/mirror/kinds/resolve_tags.h"
#include "registry/auth/audited_change.h"

namespace hansa::mirror::kinds {
namespace {

enum class KindAction : std::uint8_t { none, drop, make_hosted, make_cache, free };

struct KindDecision {
  KindAction action = KindAction::none;
  catalog::KindClaim claim = {};
  bool is_polled = false;  // A polling rule reaches the repository once it is hosted.
};

Error kind_refusal(std::string message) {
  return make_error(ErrorCode::precondition, Subject::repository, std::move(message));
}

bool concerns_one_repository(const Error& error) {
  return error.code == ErrorCode::precondition || error.code == ErrorCode::referenced;
}

Result<KindDecision> decide_change(const Upstreams& upstreams, const KindRequest& request,
                                   const oci::RepositoryName& name, catalog::NameState state) {
  if (state.kind == request.kind) return KindDecision{};
  if (state.kind == RepositoryKind::cache) {
    if (request.drop) return KindDecision{KindAction::drop};
    if (state.is_dropped) return kind_refusal("the cache is being removed; add --drop to finish that");
    if (!request.kind) return kind_refusal("a cache becomes free only without its content; add --drop to discard that");
  }
  if (request.kind == RepositoryKind::hosted) {
    state.kind = RepositoryKind::hosted;
    return KindDecision{KindAction::make_hosted, {}, !resolve_name(upstreams, name, state).reaching().empty()};
  }
  if (!request.kind) {
    if (!request.drop) return KindDecision{KindAction::free};
    if (request.pattern.text() != name.text()) return KindDecision{};
    return kind_refusal("--drop discards only caches; delete the repository, and then free its name without --drop");
  }
  state.kind = RepositoryKind::cache;
  const Resolution as_cache = resolve_name(upstreams, name, state);
  std::string problem = "no rule with only onDemand would fill it";
  for (const RuleMatch& match : as_cache.rules) {
    if (match.skip == Skip::none) return KindDecision{KindAction::make_cache, claim_of(*match.upstream, name)};
    if (is_periodic(*match.upstream)) continue;
    problem = match.upstream->client->name() + " would not fill it, because " + describe_skip(match.skip, name);
  }
  return kind_refusal(std::move(problem));
}

// Plans the next step of turning a cache into a hosted repository: it removes one record that only a cache may have, or
// else changes the kind. The guards of that last commit ensure that no pull has added another such record.
Result<catalog::Plan> plan_hosting_step(const catalog::Planning& planning, const oci::RepositoryName& name) {
  HANSA_TRY(const bool cached, catalog::is_cache(planning.view, name));
  if (!cached) return catalog::plan_change_kind(planning, name, {});
  const std::string prefix = catalog::keys::incomplete_of(name);
  HANSA_TRY(const auto incomplete, planning.view.range(prefix, {}, 1));
  if (!incomplete.empty()) {
    HANSA_TRY(const auto digest, oci::Digest::parse(std::string_view(incomplete.front().key).substr(prefix.size())));
    return catalog::plan_remove_incomplete(planning, name, digest);  // With its pending tags.
  }
  HANSA_TRY(const auto scoped, first_scoped_tag(planning.view, name));
  return scoped ? catalog::plan_delete_tag(planning, name, *scoped) : catalog::plan_change_kind(planning, name, {});
}

// Returns the next names that have a kind or records. A kind outlasts the content, and content without one is hosted.
Result<std::vector<std::string>> names_after(catalog::Snapshot& view, const std::string& after) {
  HANSA_TRY(const auto with_records, view.all_repositories(after, max_kinds_per_page));
  HANSA_TRY(const auto with_kinds, catalog::list_kinds(view, "", after, max_kinds_per_page));
  std::set<std::string> merged(with_records.names.begin(), with_records.names.end());
  for (const catalog::NamedKind& one : with_kinds) merged.insert(one.name.text());
  std::vector<std::string> names(merged.begin(), merged.end());
  if (names.size() > max_kinds_per_page) names.resize(max_kinds_per_page);
  return names;
}

// Carries out the request for one repository. The arguments of the constructor must outlive the object.
class KindChanger {
 public:
  KindChanger(catalog::Catalog& catalog, const KindRequest& request, const oci::RepositoryName& name,
              const catalog::NameState& state, const KindDecision& decision)
      : catalog_(catalog), request_(request), name_(name), state_(state), decision_(decision) {}

  io::Task<Result<Losses>> run() {
    HANSA_CO_TRY(Losses losses, co_await preview());
    if (request_.confirmed) HANSA_CO_RETURN_IF_ERROR(co_await auth::audited_change(commit()));
    co_return losses;
  }

 private:
  io::Task<Result<Losses>> preview() {
    if (!state_.kind) co_return Losses{};
    if (decision_.action == KindAction::drop) co_return catalog_.read(losses_of_dropping, name_);
    if (decision_.action == KindAction::make_hosted)
      co_return co_await losses_of_hosting(catalog_, name_, decision_.is_polled);
    if (decision_.action == KindAction::make_cache)
      co_return catalog_.read(losses_of_caching, name_, decision_.claim.upstream);
    co_return catalog_.read([this](catalog::Snapshot& view) -> Result<Losses> {
      HANSA_RETURN_IF_ERROR(plan_step({.view = view, .operation = "preview", .wall = catalog_.wall_time()}));
      return Losses{"a pull may then fill the name with an upstream's images, unless a namespace protects it"};
    });
  }

  io::Task<Result<void>> commit() {
    if (decision_.action == KindAction::drop) {
      const auto after = request_.kind ? catalog::AfterDrop::hosted : catalog::AfterDrop::free;
      co_return co_await catalog::drop_cache(catalog_, name_, after);
    }
    const catalog::Planner planner = std::bind_front(&KindChanger::plan_step, this);
    for (std::size_t commits = 0; commits < max_conversion_commits; ++commits) {
      HANSA_CO_TRY(const catalog::Submitted step, co_await catalog_.submit(planner, catalog::Weight::heavy));
      if (!step.changed || decision_.action != KindAction::make_hosted) co_return {};
    }
    co_return kind_refusal("it still has incomplete images or tags for containerd's ns parameter; repeat the command");
  }

  Result<catalog::Plan> plan_step(const catalog::Planning& planning) const {
    HANSA_TRY(const catalog::NameState now, catalog::name_state(planning.view, name_));
    if (now.kind == request_.kind) return catalog::Plan{};
    if (now.kind != state_.kind || now.in_namespace != state_.in_namespace) {
      return kind_refusal("its kind or its namespace has just changed; repeat the command");
    }
    if (decision_.action == KindAction::make_hosted) return plan_hosting_step(planning, name_);
    if (decision_.action == KindAction::free) return catalog::plan_free_name(planning, name_);
    return catalog::plan_change_kind(planning, name_, decision_.claim);
  }

  catalog::Catalog& catalog_;
  const KindRequest& request_;
  const oci::RepositoryName& name_;
  const catalog::NameState& state_;
  const KindDecision& decision_;
};

// Returns nullopt if the repository needs no change.
io::Task<Result<std::optional<answers::KindChange>>> set_one_kind(catalog::Catalog& catalog, const Upstreams& upstreams,
                                                                  const KindRequest& request,
                                                                  const oci::RepositoryName& name) {
  HANSA_CO_TRY(const catalog::NameState state, catalog.read(catalog::name_state, name));
  if (!state.kind && request.pattern.text() != name.text()) co_return std::nullopt;
  answers::KindChange change{
      .name = name.text(), .from = kind_text(state.kind), .to = kind_text(request.kind), .losses = {}, .refusal = {}};
  const Result<KindDecision> decision = decide_change(upstreams, request, name, state);
  if (!decision) {
    change.refusal = decision.error().message;
    co_return change;
  }
  if (decision->action == KindAction::none) co_return std::nullopt;
  KindChanger changer(catalog, request, name, state, *decision);
  Result<Losses> losses = co_await changer.run();
  if (losses && request.confirmed && decision->action == KindAction::make_hosted && !decision->is_polled) {
    // The administrator has just accepted that these tags stop following their upstream.
    HANSA_CO_TRY(auto pattern, oci::Glob::compile(name.text()));
    const ResolveRequest keep{.repositories = std::move(pattern), .confirmed = true};
    HANSA_CO_RETURN_IF_ERROR(co_await resolve_tags(catalog, upstreams, keep, nullptr));
  }
  if (losses) {
    change.losses = *std::move(losses);
  } else if (concerns_one_repository(losses.error())) {
    change.refusal = losses.error().message;
  } else {
    co_return std::move(losses).error().with_context(name.text());
  }
  co_return change;
}

}  // namespace

io::Task<Result<answers::KindChangeTotals>> set_kinds(catalog::Catalog& catalog, const Upstreams& upstreams,
                                                      const KindRequest& request,
                                                      std::function<void(const answers::KindChange&)> report) {
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  const io::TaskContext& context = co_await io::current_context();
  const bool is_one_name = oci::RepositoryName::parse(request.pattern.text()).has_value();
  std::string after;
  const auto next_page = [&](catalog::Snapshot& view) -> Result<std::vector<std::string>> {
    if (is_one_name) return std::vector{request.pattern.text()};
    return names_after(view, after);
  };
  answers::KindChangeTotals totals{.dry_run = !request.confirmed};
  while (true) {
    HANSA_CO_TRY(const auto page, co_await catalog.read(catalog::Freshness::local, io::Pool::query, next_page));
    for (const std::string& text : page) {
      const auto name = oci::RepositoryName::parse(text);
      if (!name || catalog::is_internal(*name) || !request.pattern.matches(text)) continue;
      co_await io::yield();
      if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "cancelled");
      HANSA_CO_TRY(const auto change, co_await set_one_kind(catalog, upstreams, request, *name));
      ++(!change ? totals.unchanged : change->refusal.empty() ? totals.changed : totals.refused);
      if (change) report(*change);
    }
    if (page.size() < max_kinds_per_page) co_return totals;
    after = page.back();
  }
}

}  // namespace hansa::mirror::kinds
