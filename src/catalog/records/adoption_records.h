// The records of the adoption of zot's bucket (docs/design/bucket-gc.md). The rules in records.h apply.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "catalog/records/key_names.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

// The user who appears to have pushed adopted content. A later adoption moves only the tags that still have this user.
inline constexpr std::string_view adoption_user = "(imported from zot)";

enum class AdoptionState : std::uint8_t {
  running,   // No node with this store becomes ready, and no node collects garbage.
  complete,  // Hansa deletes none of zot's objects.
  released,  // The operator has allowed Hansa to delete zot's objects. This state is final.
};

// The adoption of one store. Stored at adoption/<store>/.
struct AdoptionRecord : RecordBase {
  static const Codec<AdoptionRecord> codec;
  AdoptionState state = AdoptionState::running;
};

// A repository that has been adopted. Stored at adopted/<store>/<name>.
struct AdoptedRecord : RecordBase {
  static const Codec<AdoptedRecord> codec;
  std::string index_version;   // The bucket's version of the index.json that was read.
  std::uint64_t problems = 0;  // The number of items that could not be adopted.
};

namespace keys {
inline constexpr std::string_view adoptions = key_name::adoption;  // The prefix of all adoption records.
std::string adoption(std::string_view store);
std::string adopted(std::string_view store, const oci::RepositoryName& name);
}  // namespace keys

}  // namespace hansa::catalog
