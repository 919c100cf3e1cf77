// SiteMonitor reports the problem `cache_node_disconnected` (base/io/problems.h) when all cache nodes of a site stop
// reporting without having announced it, as they do when the site's link fails. A missing node of a site that still
// reports is only listed (Roster::list()).
//
// The roster is lost when its member restarts, so the credentials of a site record whether the site is in use. That
// costs a commit when the first node of a site starts, and another when the last one stops.
//
// Thread safety: use it on one executor. The arguments of the constructor must outlive it.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <span>
#include <string>

#include "base/log.h"
#include "extensions/accounts/cache_credentials.h"
#include "extensions/cache/gateway/shared_roster.h"

namespace hansa::cache {

// All nodes find a restarted registry well within this time.
inline constexpr io::Duration min_site_silence = std::chrono::seconds(30);

struct SiteAssessment {
  std::map<std::string, bool> in_use = {};  // The new value of each credential that must change, by its id.
  std::set<std::string> silent = {};        // The sites that are in use, but not in the roster.
};
SiteAssessment assess_sites(std::span<const accounts::CacheCredentialRecord> credentials, const SiteStates& states);

class SiteMonitor {
 public:
  SiteMonitor(accounts::CacheCredentials& credentials, SharedRoster& roster, io::Clock& clock, Logger& log)
      : credentials_(credentials), roster_(roster), clock_(clock), log_(log) {}

  // Runs one round of the job `watch-cache-sites`. Only the member with the roster has work. Fails like a commit.
  io::Task<Result<void>> check();

 private:
  struct Silence {
    io::MonotonicTime since;
    bool is_logged = false;
  };
  void report(const std::set<std::string>& silent);

  accounts::CacheCredentials& credentials_;
  SharedRoster& roster_;
  io::Clock& clock_;
  Logger& log_;
  std::map<std::string, Silence> silences_;  // By site.
};

}  // namespace hansa::cache
