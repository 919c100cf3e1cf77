// Compares configurations key by key, with the types, defaults and states of the key table. A key that has its default
// counts as absent. Pure functions.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "host/config/key_table.h"
#include "host/config/value.h"

namespace hansa::config {

// Returns `checked` without the keys that have their default and the sections that are then empty, and with one
// spelling for equal numbers and durations. `checked` is a result of check() or a key in it, and `schema` is its place
// in key_schema().
Value without_defaults(const Value& checked, const Schema& schema);

// Maps paths such as "storage.retention.policies[0].repositories" to a hash of the value, which may be a secret.
using Fingerprints = std::map<std::string, std::string>;

// The keys that have an effect.
struct KeyValues {
  Fingerprints fixed;  // A change needs a restart.
  Fingerprints reloaded;
  bool operator==(const KeyValues&) const = default;
};

// `given` is a whole tree from without_defaults().
KeyValues key_values_of(const Value& given);

// Returns the sorted paths whose values differ. A section that was added or removed is named only if none of its keys
// is.
std::vector<std::string> changed_keys(const Fingerprints& before, const Fingerprints& after);

// Returns true if `path` is `section` or lies below it.
bool is_within(std::string_view path, std::string_view section);

}  // namespace hansa::config
