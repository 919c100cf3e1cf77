// Pure decisions about a request: which upstreams it may be sent to, and which local repository and tag answer it.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/query/mirrored.h"
#include "extensions/mirror/context.h"
#include "registry/auth/access.h"

namespace hansa::mirror {

// The prefix of the tags that keep apart the images of several upstreams with the same name. They are not listed.
inline constexpr std::string_view scoped_tag_prefix = "_ns.";
inline constexpr std::size_t max_via_ids = 8;

struct Route {
  oci::RepositoryName local;  // Differs from the requested name if `?ns=` selects an upstream with a destination.
  std::vector<MirroredRepository>
      targets;              // The on-demand upstreams to ask, in order. May be empty if `narrowed` is set.
  bool background = false;  // One of them has on_demand_in_background.
  // `?ns=` excludes some upstreams of the repository. `selected` names the others, including periodic ones.
  bool narrowed = false;
  bool selects_first = true;
  std::set<std::string> selected = {};

  // Returns a key that is equal for requests that would ask the same upstreams in the same way.
  std::string key() const;
  // Returns the names of the upstreams. Requests with the same group share the limits on running work.
  std::string group() const;
};

// Returns nullopt if the request must be answered from local content alone: no on-demand upstream mirrors the
// repository, or the request has passed through this registry (`self`) already.
std::optional<Route> find_route(const Upstreams& upstreams, const oci::RepositoryName& requested,
                                const auth::MirrorHints& hints, const std::string& self);

// Returns true if the caller may skip an upload because of the answer to a HEAD.
bool may_be_pushing(const auth::Access& who, const Route& route);

struct LocalTag {
  oci::Tag name;
  catalog::MirrorTag state;
};
// Returns the local tag that stands for `tag` on this route.
Result<LocalTag> locate_tag(catalog::Snapshot& view, const Route& route, const oci::Tag& tag);

// Returns true if the error leaves open whether the upstream has the content.
bool is_outage(const Error& error);

// Collects the failures of the upstreams that were asked, and chooses the error for the client.
class Failures {
 public:
  void add(const MirroredRepository& target, const Error& error);
  // One upstream's outage outranks another's "not found". A refusal is reported as not found, because public
  // registries refuse unknown names, and because the client's own credentials are not at fault.
  Error for_client(Subject subject, const std::string& what) const;

 private:
  bool outage_ = false;
  std::string details_;
};

}  // namespace hansa::mirror
