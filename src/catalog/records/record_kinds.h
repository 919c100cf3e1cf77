// Declares every kind of record in the metadata store: its key, what a backup does with it, and which read leases a
// write of it concerns. The catalog refuses to write a key of any other kind, so a new kind cannot be added without
// these decisions. docs/design/commit-table.md and the design documents of the features describe the values.
//
// Thread safety: the functions keep no state.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "catalog/records/records.h"

namespace hansa::catalog {

enum class InBackup : std::uint8_t {
  data,        // It is copied and restored.
  credential,  // It is copied, and the operator of a restore decides whether it stays valid.
  settings,    // It is copied, and a restore applies its settings to the record of the new deployment.
  omitted,     // It describes a deployment, work in progress, a login or deleted content.
};

// Says which answers under a read lease a write can change (docs/design/read-leases.md). A commit waits for the readers
// of that scope. `none` is wrong for a record that any request reads after Catalog::begin_read().
enum class LeaseScope : std::uint8_t {
  none,
  repository,  // The repository whose name follows the prefix, such as team/app in tag/team/app:v1.
  key,         // The record alone.
};

// Names the kinds that a standby copies from its primary (docs/design/sites.md), beginning with those of access. Each
// site derives the indexes and counters of those records itself.
enum class Shared : std::uint8_t {
  no,
  revocation,
  user,
  identity,
  name_space,
  robot,
  api_key,
  trusted_key,
  manifest,
  tag,
  description,
  repository_kind,
  purge,
  blob_deletion
};

struct RecordKind {
  std::string_view key;  // A text that ends with '/' is a prefix.
  InBackup backup;
  LeaseScope lease;
  KeyKind parsed_as = KeyKind::other;  // See split_key().
  Shared shared = Shared::no;
};

// Returns null if this version knows no such kind of record.
const RecordKind* kind_of_key(std::string_view key);
// Returns nullopt if this version knows no such kind of record.
std::optional<InBackup> backup_rule_of(std::string_view key);
// Returns the key prefixes of the kinds with InBackup::credential, in key order.
std::vector<std::string_view> credential_prefixes();
// Returns the key prefix of a kind, or empty text for Shared::no and for an unknown value.
std::string_view prefix_of(Shared shared);

}  // namespace hansa::catalog
