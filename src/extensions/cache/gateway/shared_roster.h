// SharedRoster gives all store nodes the same list of cache nodes without a write to the metadata store. The first
// live member in a fixed order keeps the Roster, and the others pass reports and queries to it:
//
//   cache.roster   {report?, missing?} -> {} + a SiteView or, without a report, the JSON array of Roster::list()
//
// If that member does not answer, the next one takes its place, and finally this node. The list is only a hint, so a
// disagreement costs no more than a second download of a blob.
//
// Thread safety: all methods may be called concurrently. The ports must outlive the object.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/peer_network.h"
#include "extensions/cache/gateway/roster.h"
#include "registry/service.h"

namespace hansa::cache {

class SharedRoster {
 public:
  // `cluster` is nullopt on a single node. `verb` is the name under which the members call serve().
  SharedRoster(io::Clock& clock, std::optional<registry::ClusterDependencies> cluster, std::string verb);

  // Records a heartbeat and returns the response to it.
  io::Task<SiteView> record(Report report);
  // Returns the reports of all sites, and the missing nodes.
  io::Task<std::vector<Report>> list();
  io::Task<Result<io::PeerResponse>> serve(io::PeerRequest request);
  // Returns true if the members pass their reports to this node. Only then does own_site_states() know all sites.
  bool has_roster() const;
  SiteStates own_site_states() { return own_.site_states(clock_.monotonic()); }
  // Call it while another member has the roster. The nodes that have moved to that one are not missing.
  void forget_missing() { own_.forget_missing(clock_.monotonic()); }

 private:
  std::vector<io::NodeId> candidates() const;  // REQUIRES: this node is a member of a cluster.
  // Returns nullopt if this node must use its own roster. Sets `failed_over` if a member did not answer.
  io::Task<std::optional<std::string>> ask_members(std::string arguments, bool& failed_over);
  io::Task<Result<std::string>> ask(io::NodeId member, std::string arguments);

  io::Clock& clock_;
  const std::optional<registry::ClusterDependencies> cluster_;
  const std::string verb_;
  Roster own_;
};

}  // namespace hansa::cache
