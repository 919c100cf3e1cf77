// The restrictions of a namespace: its quota, immutable tags, pull rules and retention. They are compiled to the types
// that the configuration file is compiled to, so the same code enforces both.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json.h"
#include "base/result.h"
#include "extensions/policy/settings.h"
#include "registry/maintenance/retention/retention.h"

namespace hansa::namespaces {

// Immutable and thread-safe. The patterns of repositories start with the name of the namespace.
struct Restrictions {
  std::shared_ptr<const policy::Settings> policy;  // Null without a quota and rules.
  maintenance::Retention retention;
  std::size_t patterns = 0;  // Their number, which decides the memory that this needs.
  // Names the first setting that has no effect. A change is refused with this error, because its author would not see a
  // warning in the log. Stored restrictions apply nonetheless, because they were valid when they were stored.
  std::optional<Error> objection = std::nullopt;
  std::vector<std::string> warnings = {};  // About settings that are accepted, but may remove more than was intended.
};

inline Json restrictions_document(const Json& quota, const Json& retention, const Json& rules) {
  return {{"quota", quota}, {"retention", retention}, {"rules", rules}};
}

// Compiles the members "quota", "retention" and "rules" of `document`, each of which may be null. Fails with
// ErrorCode::invalid, and names the first bad field in the message and in the detail "field". It must be pure.
using CompileRestrictions = std::function<Result<Restrictions>(std::string_view name, const Json& document)>;

}  // namespace hansa::namespaces
