#include "catalog/change.h"

#include <utility>

#include "catalog/plan/plan_eviction.h"
#include "catalog/plan/plan_history.h"
#include "catalog/plan/plan_kind.h"
#include "catalog/plan/plan_namespace.h"
#include "catalog/plan/read_only.h"

namespace hansa::catalog {
namespace {

// Returns the plan that commits only the preparation of `whole`. It shares no commit, because its operation goes on.
Plan preparing_plan(Plan whole) {
  return {.commit = whole.preparation,
          .supply = std::nullopt,
          .repeatable = true,
          .skips_site_guard = whole.skips_site_guard,
          .preparation = std::move(whole.preparation)};
}

}  // namespace

// A commit is a list of compares and a list of writes, and applies only if all compares still hold. Each step below may
// add to both lists. The examples are for the push of a manifest. The metadata store adds one more write, the
// record `head`, which names the latest commit.
Result<PlannedChange> plan_change(Planning planning, const Change& change, const CommitRules& rules) {
  // 1. The operation's own records. plan_put_manifest() in plan/plan_push.cc writes the manifest, its tags and the
  //    repository's push guard. It compares the manifest, the tags, the delete guard, and the records that make the
  //    receipts valid: the tick, the layout and the nodes.
  planning.durability = change.durability;
  HANSA_TRY(Plan plan, change.planner(planning));
  if (change.author) plan.author = *change.author;

  // 2. A compare of the namespace's open marker, so that the push cannot commit after the namespace was deleted.
  if (plan.commit && !change.name_space.empty()) {
    HANSA_RETURN_IF_ERROR(require_open(planning.view, change.name_space, *plan.commit));
  }

  // 3. The features, through registry::WriteHook. The quotas and immutable tags of extensions/policy may refuse the
  //    push, and a quota adds a conflict key. extensions/events/outbox.cc adds the record of the event.
  if (change.hooks) HANSA_RETURN_IF_ERROR(change.hooks(planning, plan));

  // 4. A compare that no replica of the new content was evicted since its receipts were issued (H1).
  if (const auto& eviction = change.durability.eviction) {
    HANSA_RETURN_IF_ERROR(compare_eviction(planning, eviction->digest, eviction->mod, plan));
  }

  // 5. Writes that do not fit, such as the marks of an index's many attestations, are committed first and alone. The
  //    change is then planned again.
  if (plan.commit && plan.preparation) plan = preparing_plan(std::move(plan));
  HANSA_TRY(plan.only_caches, plan.commit ? changes_only_caches(planning.view, *plan.commit) : false);

  // 6. Compares of the mode: the role of a paired site (extensions/sites/state/guard.cc) and the read-only switch. A
  //    standby and a read-only registry refuse the push.
  if (rules.site_guard != nullptr && plan.commit && !plan.skips_site_guard) {
    HANSA_RETURN_IF_ERROR(rules.site_guard(planning, *rules.mode, plan));
  }
  if (plan.commit && !plan.skips_site_guard) HANSA_RETURN_IF_ERROR(guard_hosted_images(planning, plan));

  // 7. If a tag changes or a referrer is new, one entry of the history with the author and the old and new digests.
  //    A history that is at its limit may refuse the change. A cache has no history.
  PlannedChange planned{std::move(plan)};
  if (rules.history != nullptr && !planned.plan.only_caches) {
    HANSA_TRY(planned.history_entry, add_tag_history(planning, *rules.history, planned.plan));
  }
  return planned;
}

}  // namespace hansa::catalog
