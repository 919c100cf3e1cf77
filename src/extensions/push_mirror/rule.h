// A rule of `extensions.pushMirrors`: which repositories and tags are pushed to which registry (ADR 67).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/log.h"
#include "catalog/catalog.h"
#include "extensions/mirror/content_rules.h"
#include "extensions/mirror/settings.h"
#include "net/upstream/remote/target.h"
#include "registry/auth/namespaces.h"
#include "registry/plane/blob_plane.h"

namespace hansa::push_mirror {

struct RuleSettings {
  std::string name;
  upstream::Settings connection = {};  // Has one URL.
  std::vector<mirror::ContentSettings> content = {};
  bool overwrite = false;                            // A new push here replaces a conflicting value at the target.
  bool deletes = false;                              // A delete here is repeated at the target.
  std::uint64_t max_deletes = 0;                     // More deletes within delete_window need a confirmation.
  std::string reverse_user = {};                     // The user as whom the target pushes to this registry, or empty.
  std::uint64_t bytes_per_second = 0;                // 0 means no limit.
  std::size_t concurrency = 1;                       // Images in transfer.
  io::Duration check_interval = {};                  // Between two checks of all that was replicated.
  std::vector<std::string> site_users = {};          // The reverse users of all rules.
  std::vector<std::string> private_namespaces = {};  // Those that the target shares. "*" stands for all.
  bool operator==(const RuleSettings&) const = default;
};

// The parts of the node that a rule uses. They outlive it.
struct Ports {
  meta::MetadataStore& store;
  catalog::Catalog& catalog;
  registry::BlobPlane& plane;
  const io::Clock& clock;
  Logger& log;
  std::string node;
  std::function<std::vector<std::string>()> peers;  // The other members that respond. Null on a single node.
  auth::Namespaces* namespaces = nullptr;           // Only a Backlog works without it.
  // Returns true if this registry would refuse to move the tag from that digest. Null if no tag is immutable.
  std::function<bool(const oci::RepositoryName&, const oci::Tag&, const oci::Digest&)> is_immutable = nullptr;
};

// Thread safety: immutable, and the target may be used from any executor.
struct Rule {
  Ports ports;
  RuleSettings settings;
  // Selects repositories and tags with the rules of a pull mirror. The direction is reversed: their "upstream" is this
  // registry, and their "local" name is the name at the target.
  mirror::ContentRules content;
  std::unique_ptr<upstream::remote::TargetRegistry> target;
  mirror::Upstreams upstreams = {};  // Those of extensions.sync. A change of them replaces the rule.

  // Returns the name of the repository at the target, or nullopt if the rule does not select it.
  std::optional<oci::RepositoryName> destination(const oci::RepositoryName& repository) const {
    return content.local_name(repository);
  }
  std::int64_t now_ms() const { return io::unix_ms(ports.clock.wall()); }
};

}  // namespace hansa::push_mirror
