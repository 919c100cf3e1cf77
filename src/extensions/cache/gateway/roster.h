// Roster lists the cache nodes that have reported recently. It exists only in memory, and heartbeats rebuild it.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "extensions/cache/protocol.h"

namespace hansa::cache {

inline constexpr io::Duration report_lifetime = std::chrono::seconds(10);
// A site's list counts as complete (SiteView::complete) this long after its first report, because every live node has
// sent a heartbeat by then.
inline constexpr io::Duration roster_settle_time = 2 * heartbeat_interval;
inline constexpr std::size_t max_cache_nodes = 4096;
// The roster remembers for this long that a site has stopped, so that SiteMonitor can record it after an outage.
inline constexpr io::Duration stopped_site_lifetime = std::chrono::hours(24);
// A node whose report has expired is listed as missing for this long, unless it returns.
inline constexpr io::Duration missing_node_lifetime = std::chrono::hours(1);
inline constexpr std::size_t max_missing_nodes = 256;  // The latest ones, of all sites.

enum class SiteState : std::uint8_t {
  reporting,
  stopped,  // Its last node has announced its stop.
};
using SiteStates = std::map<std::string, SiteState>;  // By the name of the site. Any other site is silent.

class Roster {
 public:
  // Records the report, or removes the node if it is leaving, and returns its site. A node beyond max_site_nodes or
  // max_cache_nodes is not recorded. It then owns no blobs, but can still use the other nodes.
  SiteView record(const Report& report, io::MonotonicTime now);
  // Returns the reports in the order of their sites and URLs. The missing nodes follow if they are wanted.
  std::vector<Report> list(io::MonotonicTime now, bool with_missing = false);
  void forget_missing(io::MonotonicTime now);
  SiteStates site_states(io::MonotonicTime now);

 private:
  struct Entry {
    Report report;
    io::MonotonicTime seen;
  };
  struct Site {
    io::MonotonicTime since;
    std::map<std::string, Entry> nodes = {};  // By URL.
    io::MonotonicTime kept_until = {};        // Even without nodes.
    bool is_stopping = false;
  };
  void expire(io::MonotonicTime now) HANSA_REQUIRES(mutex_);

  Mutex mutex_;
  std::map<std::string, Site> sites_ HANSA_GUARDED_BY(mutex_);
  // The time of the last report, by site and URL.
  std::map<std::pair<std::string, std::string>, io::MonotonicTime> missing_ HANSA_GUARDED_BY(mutex_);
  std::size_t count_ HANSA_GUARDED_BY(mutex_) = 0;
  io::MonotonicTime next_expiry_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cache
