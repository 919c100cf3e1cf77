// What the history of tags needs to know about those who own repositories, and what it offers to them.
//
// Thread safety: all methods may be called concurrently, on any thread.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/task.h"
#include "catalog/plan/plan_activity.h"
#include "extensions/history/settings.h"
#include "registry/auth/access.h"

namespace hansa::history {

// What applies to the history of a namespace.
struct Terms {
  io::Duration keep_for = {};  // How long replaced and deleted images are kept. A shorter time ends the older holds.
  std::uint64_t quota = 0;     // In bytes. 0 means that there is none.
  std::uint64_t exempt_bytes = 0;  // So many kept bytes cause no refusal, as they were stored under a larger quota.
};

// An extension that gives repositories owners implements it. Without one, the configured time applies everywhere, and
// only administrators manage the history.
class Owners {
 public:
  virtual ~Owners() = default;
  // Returns nullopt if the configured time applies to the catalog::history_group_of(). Planners call it, so it may read
  // only `view`.
  virtual Result<std::optional<Terms>> terms_of(catalog::Snapshot& view, std::string_view group) const = 0;
  // Returns true if the caller may purge content and see the administrative entries in `scope`, which is a namespace or
  // a repository. It is not called for administrators. `view` has all changes that preceded the request.
  virtual Result<bool> manages(catalog::Snapshot& view, const auth::Access& who, std::string_view scope) const = 0;
};

// The other registries to which repositories are copied. The extension that sends the copies implements it.
class Targets {
 public:
  virtual ~Targets() = default;
  // Returns the URL of the repository at each target, for the answer of a purge. It must not block.
  virtual std::vector<std::string> locations_of(const oci::RepositoryName& repository) const = 0;
  virtual bool sends_purges(const oci::RepositoryName& repository) const = 0;
  // Fails with ErrorCode::wrong_state, and names the remedy, while a target has not received a purge.
  virtual io::Task<Result<void>> check_purges_sent() = 0;
  // Records that the targets are to lose these purged manifests. It waits for no target, and may be repeated.
  virtual io::Task<Result<void>> relay_purge(oci::RepositoryName repository, std::set<oci::Digest> manifests) = 0;
};

// The extension `history` puts a `history::Service*` into server::Host::services. It is null in a program without it.
class Service {
 public:
  virtual ~Service() = default;
  // Call it in the constructor of the owning extension, even if that extension is turned off. From start() on, the
  // history ends old holds, and without `owners` it would apply the configured time to every namespace. `owners` must
  // stay valid until the node has stopped.
  virtual void set_owners(const Owners& owners) = 0;
  // Removes all entries of the namespace and of its repositories, which ends their holds. It takes a commit for every
  // few entries and may be repeated after an error. Call it before the commit that deletes the namespace.
  // `fence` adds compares to each commit, or fails, so that a namespace that is open again loses nothing.
  using Fence = std::function<Result<void>(catalog::Snapshot&, meta::Commit&)>;
  virtual io::Task<Result<void>> forget(std::string name_space, Fence fence) = 0;
  virtual const Settings& settings() const = 0;
  // Returns how long the replaced and deleted images of the repository are kept.
  virtual Result<io::Duration> keep_time(catalog::Snapshot& view, const oci::RepositoryName& repository) const = 0;
  // Fails if the limits of the history refuse a push that changes a tag or, with `adds_manifest`, adds a manifest.
  virtual Result<void> admit(catalog::Snapshot& view, const oci::RepositoryName& repository,
                             bool adds_manifest) const = 0;
  // Returns a sentence for each limit that the history of the namespace is near to.
  virtual Result<std::vector<std::string>> warnings_of(catalog::Snapshot& view,
                                                       const std::string& name_space) const = 0;
  // Returns the number of entries whose holds this node has ended before their time, since it started.
  virtual std::uint64_t changes_ended_early() const = 0;
  // Call it before the first request. `targets` must stay valid until the node has stopped.
  virtual void set_targets(Targets& targets) = 0;
  virtual Targets* targets() const = 0;  // Null in a program without push mirrors.
  // Returns the repositories of other registries from which polling rules fill a repository. It must not block.
  using FindUpstreams = std::function<std::vector<std::string>(const oci::RepositoryName&)>;
  // Call it before the first request. The answer of a purge names these repositories.
  virtual void set_upstreams(FindUpstreams find) = 0;
};

}  // namespace hansa::history
