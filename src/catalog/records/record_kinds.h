// Declares every kind of record in the metadata store, and what a backup and a restore do with it. The catalog refuses
// to write a key of any other kind, so a new kind cannot be added without that decision. docs/design/commit-table.md
// and the design documents of the features describe the values.
//
// Thread safety: the functions keep no state.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace hansa::catalog {

enum class InBackup : std::uint8_t {
  data,        // It is copied and restored.
  credential,  // It is copied, and the operator of a restore decides whether it stays valid.
  settings,    // It is copied, and a restore applies its settings to the record of the new deployment.
  omitted,     // It describes a deployment, work in progress, a login or deleted content.
};

// Returns nullopt if this version knows no such kind of record.
std::optional<InBackup> backup_rule_of(std::string_view key);
// Returns the key prefixes of the kinds with InBackup::credential, in key order.
std::vector<std::string_view> credential_prefixes();

}  // namespace hansa::catalog
