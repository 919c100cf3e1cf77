// A Change describes one write to the metadata, and plan_change() turns it into a commit. Catalog::submit() sends that
// commit. To learn what a commit contains, read plan_change() in change.cc.
//
//   auto plan = [&](const Planning& p) { return plan_delete_tag(p, name, tag); };
//   catalog::Change change{.planner = plan, .author = author};
//   HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(change)));
//
// Thread safety: plan_change() keeps no state. The functions of a change may be called several times, and on any
// thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "catalog/mode.h"
#include "catalog/plan/plan.h"

namespace hansa::catalog {

// Computes the records of one operation from a snapshot. See plan/plan.h.
using Planner = std::function<Result<Plan>(const Planning&)>;

// Adds compares and writes to a plan, or refuses the operation with an error. An amendment runs after the planner and
// on the same snapshot, once for each attempt, so it must keep no state. The plan has no commit if the operation
// changes nothing.
using Amendment = std::function<Result<void>(const Planning&, Plan&)>;

// Says how much the planning of a change reads, and therefore where it runs.
enum class Weight : std::uint8_t {
  light,  // A few records. The planning runs on the caller's thread.
  heavy,  // Hundreds of records. The planning runs on a pool thread, so that it does not block an event loop.
};

// A *scope* names the records on which an answer depends: it is the name of a repository, the key of one record that
// belongs to no repository, or all_records. The text of a scope must outlive the task that receives it.
inline constexpr std::string_view all_records;

struct Change {
  Planner planner;
  Durability durability = {};                   // For new content. The planner finds it in its Planning.
  std::optional<Author> author = std::nullopt;  // For the history. If it is absent, the planner may name the author.
  std::string name_space = {};                  // The namespace whose role has allowed the write, or empty.
  Amendment hooks = nullptr;                    // What the features add, such as quotas and events. May be empty.
  Weight weight = Weight::light;
  std::string_view scope = all_records;  // Must cover what the planner reads for a refusal or for an empty plan.
};

struct HistoryRules;  // plan/plan_history.h
// Sees every plan that has a commit. See extensions/sites/state/guard.h.
using SiteGuard = Result<void> (*)(const Planning&, const ModeSource&, Plan&);

// The rules that apply to every change of a registry. Each may be null.
struct CommitRules {
  SiteGuard site_guard = nullptr;
  const HistoryRules* history = nullptr;
  const ModeSource* mode = nullptr;  // Required with `site_guard`.
};

struct PlannedChange {
  Plan plan;
  std::optional<ActivityRecord> history_entry = std::nullopt;  // The commit of `plan` writes it.
};

// Returns the complete plan of `change` on one snapshot, or the error of the first step that refuses the change.
Result<PlannedChange> plan_change(Planning planning, const Change& change, const CommitRules& rules = {});

}  // namespace hansa::catalog
