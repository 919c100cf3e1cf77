// The *home namespace* of an exported image is the one that has protected it at its source. An import compares it with
// the namespace of the same name at the destination, so that the image reaches only the team that pushed it (ADR 108).
//
// Thread safety: the functions are pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/json.h"
#include "base/oci/manifest.h"

namespace hansa::oci {

// Who can read the repositories whose first component is `name`.
struct NamespaceAccess {
  std::string name;
  bool exists = false;          // If false, there is no such namespace, and the configuration decides.
  std::string visibility = {};  // "private", "internal" or "public". Anything else counts as "private".
  std::string id = {};          // Differs between namespaces of the same name. Empty if it is unknown.
  // The results of member_reader() and robot_reader(). Unset if they are unknown.
  std::optional<std::vector<std::string>> readers = {};
};
std::string member_reader(bool is_group, const std::string& name, const std::string& source);
std::string robot_reader(const std::string& name);

// Each entry repeats the readers, so a longer list is omitted. All readers of another namespace then count as new.
inline constexpr std::size_t max_home_reader_bytes = 4096;

// Write and read the annotations of an entry of index.json.
Annotations home_annotations(const NamespaceAccess& home);
std::optional<NamespaceAccess> home_namespace_in(const Json& annotations);

// Fails with ErrorCode::precondition and the remedy if other users could read the image `here` than at `home`. With
// `is_accepted`, the operator has agreed to other members. That does not allow a wider visibility.
Result<void> check_home_namespace(const NamespaceAccess& home, const NamespaceAccess& here, bool is_accepted);

}  // namespace hansa::oci
