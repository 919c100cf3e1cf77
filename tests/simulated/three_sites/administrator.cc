#include "tests/simulated/three_sites/administrator.h"

namespace hansa::three_sites {
namespace {

constexpr int max_repairs = 10;
constexpr int seconds_per_repair = 4;

bool reaches(const Json& status, SiteId other) {
  for (const Json& site : json_member(status, "sites")) {
    if (json_string(site, "name") == name_of(other)) return json_string(site, "role") != "unknown";
  }
  return false;
}

}  // namespace

Administrator::Administrator(Deployment& sites, Checker& checker) : sites_(sites), checker_(checker) {
  if (!pair(0, 1) || !pair(0, 2)) throw Violation("scenario: the first pairing was refused");
}

bool Administrator::pair(SiteId primary, SiteId site) {
  const Reply invited = sites_.admin(primary, "POST", "sites/invite",
                                     {{"site", name_of(site)}, {"name", name_of(primary)}, {"url", url_of(primary)}});
  const Json request = {{"invitation", json_string(invited.json(), "invitation")}, {"url", url_of(site)}};
  return invited.ok() && sites_.admin(site, "POST", "sites/join", request).ok();
}

void Administrator::rejoin(SiteId site) {
  std::vector<sites::Difference> differences;
  read_json(sites_.admin(site, "POST", "sites/compare").lines("item"), differences, Strictness::complete);
  const ExportedImages& images = unsent_.emplace_back(sites_[site].export_unsent(std::move(differences)));
  checker_.note_export(images.facts());
  sites_.admin(site, "POST", "sites/rejoin", {{"exported", images.fingerprint}});
}

// The import reports tags that differ and namespaces that do not match. Those images stay in the export.
void Administrator::import_unsent(SiteId primary) {
  for (ExportedImages& images : std::exchange(unsent_, {})) {
    sites_.note(name_of(primary) + ": import of " + format_json(Json(images.facts())));
    checker_.record(primary, [&] {
      for (const std::string& problem : sites_[primary].import_images(images)) sites_.note(problem);
    });
  }
}

void Administrator::collect(int ticks) {
  sites_.note("collection");
  const auto run = [&] {  // The periodic collection of any site may begin during the ticks.
    for (int tick = 0; tick < ticks; ++tick) sites_.skip_tick();
    for (const SiteId site : all_sites) sites_[site].collect();
  };
  checker_.record(0, [&] { checker_.record(1, [&] { checker_.record(2, run); }); });
}

SiteId Administrator::settle_primary() {
  const auto rank = [this](SiteId site) {
    const sites::Pairing own = sites_[site].pairing();
    return std::tuple(!own.group.id.empty(), own.self.term.epoch, own.self.role);
  };
  const SiteId chosen = std::ranges::max(all_sites, {}, rank);
  const std::string status = sites_.admin(chosen, "GET", "sites").body;
  const bool force = !sites_.is_primary(chosen) || status.contains("were promoted");
  if (force || status.contains("cancel")) sites_.admin(chosen, "POST", "sites/promote", {{"force", force}});
  return chosen;
}

bool Administrator::wait(SiteId site, int seconds) {
  if (sites_.admin(site, "POST", "sites/wait", {{"timeoutSeconds", seconds}}).lines("result").empty()) return false;
  const sites::Pairing own = sites_[site].pairing();
  for (const SiteId other : all_sites) {
    if (sites_.is_primary(site) ? own.find(name_of(other)) != nullptr
                                : other != site && own.self.term.primary == name_of(other))
      checker_.check_equal(site, other);
  }
  return true;
}

SiteId Administrator::repair() {
  sites_.note("repairing");
  sites_.links = {};
  Json status;
  for (int round = 0; round < max_repairs; ++round) {
    const SiteId primary = settle_primary();
    status = sites_.admin(primary, "GET", "sites").json();
    for (const SiteId site : all_sites) {
      if (site == primary || (!reaches(status, site) && !pair(primary, site))) continue;
      if (sites_[site].pairing().self.role == sites::Role::fenced) rejoin(site);
    }
    checker_.check_privacy();
    if (sites_.is_primary(primary)) import_unsent(primary);
    if (!wait(primary, seconds_per_repair) || !sites_.is_primary(primary)) continue;
    status = sites_.admin(primary, "GET", "sites").json();
    if (!json_flag(status, "healthy") || status["sites"].size() != site_count - 1) continue;
    checker_.check_pushes({&primary, 1});
    checker_.check_mirror();
    return primary;
  }
  throw Violation("repair: " + format_json(status));
}

}  // namespace hansa::three_sites
