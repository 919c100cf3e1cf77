// The operator's read-only switch, and its check of every commit (docs/design/modes.md). The rules of plan.h apply.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "catalog/plan/plan.h"

namespace hansa::catalog {

inline constexpr std::size_t max_read_only_reason = 500;  // In bytes.

// Exists while the registry is read-only. No backup has it, and no standby copies it.
struct ReadOnlyRecord : RecordBase {
  static const Codec<ReadOnlyRecord> codec;
  std::string reason;
};

// Returns nullopt unless the registry is read-only.
Result<std::optional<std::string>> read_only_reason(Snapshot& view);

// Makes the registry read-only for `reason`, or writable for nullopt.
Result<Plan> plan_read_only(const Planning& planning, const std::optional<std::string>& reason);

// If `plan` changes a hosted image, makes its commit depend on the switch, so that it cannot apply after the switch was
// turned on. Passes such a plan to refuse_plan() if the switch is on already. REQUIRES: `plan` has a commit.
Result<void> guard_hosted_images(const Planning& planning, Plan& plan);

// Refuses a plan that the mode forbids, in the way that its author can handle. A mirror gets ErrorCode::precondition
// and serves the stored image, as it does if a client has pushed the tag. The plan of a task's leader becomes empty, so
// that the task goes on with its other work. All others get `refusal`.
Result<void> refuse_plan(Plan& plan, Error refusal);

}  // namespace hansa::catalog
