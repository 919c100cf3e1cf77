#include "extensions/cache/gateway/site_monitor.h"

#include <utility>
#include <vector>

#include "base/io/problems.h"
#include "base/strings.h"

namespace hansa::cache {
namespace {

// The names come last, because a long text is cut.
std::string describe_silent_sites(const std::vector<std::string>& sites) {
  return "has lost contact with all cache nodes of a site; check the site's link and the logs of its nodes, or revoke "
         "its credentials with hansa cache revoke if the site no longer exists; affected: " +
         strings::join(sites, ", ");
}

}  // namespace

SiteAssessment assess_sites(std::span<const accounts::CacheCredentialRecord> credentials, const SiteStates& states) {
  SiteAssessment found;
  for (const accounts::CacheCredentialRecord& credential : credentials) {
    if (credential.suspended) continue;  // That is the problem `access_suspended`.
    const auto state = states.find(credential.site);
    if (state == states.end()) {
      if (credential.in_use) found.silent.insert(credential.site);
    } else if (const bool reports = state->second == SiteState::reporting; reports != credential.in_use) {
      found.in_use.emplace(credential.id, reports);
    }
  }
  return found;
}

io::Task<Result<void>> SiteMonitor::check() {
  SiteAssessment found;
  HANSA_CO_TRY(const bool has_sites, credentials_.any());
  if (has_sites && roster_.has_roster()) {
    HANSA_CO_TRY(const auto credentials, co_await credentials_.list_recent());
    found = assess_sites(credentials, roster_.own_site_states());
  } else {
    roster_.forget_missing();
  }
  report(found.silent);
  for (const auto& [id, in_use] : found.in_use) HANSA_CO_RETURN_IF_ERROR(co_await credentials_.set_in_use(id, in_use));
  co_return {};
}

// All sites share one entry of the table of problems, because the link of the registry can silence a thousand at once.
void SiteMonitor::report(const std::set<std::string>& silent) {
  constexpr problems::Type type = problems::named("cache_node_disconnected");
  const io::MonotonicTime now = clock_.monotonic();
  std::erase_if(silences_, [&](const auto& one) { return !silent.contains(one.first); });
  std::vector<std::string> lasting;
  for (const std::string& site : silent) {
    Silence& silence = silences_.try_emplace(site, Silence{.since = now}).first->second;
    if (now - silence.since < min_site_silence) continue;
    lasting.push_back(site);
    if (!std::exchange(silence.is_logged, true))
      log_.warn("lost contact with all cache nodes of a site", {{"site", site}});
  }
  if (lasting.empty()) return problems::note_success(log_, type);
  problems::note_failure(log_, {.type = type, .text = describe_silent_sites(lasting), .min_duration = {}});
}

}  // namespace hansa::cache
