#include "extensions/mirror/kinds/resolve_tags.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "catalog/plan/plan_mirror.h"
#include "extensions/mirror/kinds/stale_tags.h"

namespace hansa::mirror::kinds {
namespace {

struct TagDecision {
  std::optional<catalog::TagOrigin> origin;  // nullopt for a refusal.
  std::string text;
};

TagDecision decide_tag(const ResolveRequest& request, const StaleTags& stale, const StaleTag& tag) {
  const catalog::TagRecord& record = tag.stored.record;
  if (request.choice == TagChoice::keep) {
    return {catalog::TagOrigin{tag.tag, tag.stored.mod, record.upstream, record.conflict, /*kept=*/true},
            "keeps its image"};
  }
  if (request.is_immutable && request.is_immutable(stale.repository, tag.tag, record.digest)) {
    return {std::nullopt, "refused: it is immutable"};
  }
  for (const RuleMatch& match : stale.resolution.reaching()) {
    if (tag.staleness == Staleness::conflict && !match.upstream->has_address(record.conflict)) continue;
    catalog::TagRecord changed = record;
    changed.upstream = match.upstream->client->name();
    if (staleness_of(stale.resolution, tag.tag, changed) != Staleness::none) continue;
    const char* const effect = match.upstream->settings.follow_deletions ? "replace or delete it" : "replace its image";
    return {catalog::TagOrigin{tag.tag, tag.stored.mod, changed.upstream},
            "follows " + changed.upstream + ", which may " + effect};
  }
  return {std::nullopt, "refused: no rule would update it; see `hansa sync explain " + stale.repository.text() + "`"};
}

io::Task<Result<void>> commit_origins(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                      std::span<const catalog::TagOrigin> origins) {
  while (!origins.empty()) {
    const auto some = origins.first(std::min(origins.size(), catalog::max_sweep_records));
    origins = origins.subspan(some.size());
    const catalog::Planner plan = [&](const catalog::Planning& planning) {
      return plan_set_tag_origins(planning, name, some);
    };
    auto done = co_await catalog.submit(plan);
    if (!done && done.error().code == ErrorCode::precondition) done.error().message += "; repeat the command";
    if (!done) co_return done.error();
  }
  co_return {};
}

}  // namespace

io::Task<Result<answers::KindChangeTotals>> resolve_tags(catalog::Catalog& catalog, const Upstreams& upstreams,
                                                         const ResolveRequest& request,
                                                         std::function<void(const std::string&)> report) {
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  const io::TaskContext& context = co_await io::current_context();
  const auto one_name = oci::RepositoryName::parse(request.repositories.text());
  StaleTagScan scan(upstreams, one_name ? std::optional(*one_name) : std::nullopt);
  const auto next_page = [&scan](catalog::Snapshot& view) { return scan.next(view); };
  answers::KindChangeTotals totals{.dry_run = !request.confirmed};
  while (!scan.done()) {
    if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "cancelled");
    HANSA_CO_TRY(const auto page, co_await catalog.read(catalog::Freshness::local, io::Pool::query, next_page));
    for (const StaleTags& stale : page) {
      if (!request.repositories.matches(stale.repository.text())) continue;
      std::vector<catalog::TagOrigin> origins;
      std::vector<std::string> lines;
      for (const StaleTag& tag : stale.tags) {
        if (request.tags && !request.tags->matches(tag.tag.text())) continue;
        if (request.choice == TagChoice::keep && tag.stored.record.kept) {
          ++totals.unchanged;
          continue;
        }
        TagDecision decision = decide_tag(request, stale, tag);
        ++(decision.origin ? totals.changed : totals.refused);
        if (decision.origin) origins.push_back(*std::move(decision.origin));
        lines.push_back(stale.repository.text() + ":" + tag.tag.text() + ": " + decision.text);
      }
      if (request.confirmed) HANSA_CO_RETURN_IF_ERROR(co_await commit_origins(catalog, stale.repository, origins));
      if (report) std::ranges::for_each(lines, report);
    }
  }
  co_return totals;
}

}  // namespace hansa::mirror::kinds
