#include "tests/three_sites/administrator.h"

namespace hansa::three_sites {
namespace {

// Returns true if one site has refused the other's credential, or does not list it.
bool lacks_pairing(const Json& status, SiteId other) {
  for (const Json& site : json_member(status, "sites")) {
    if (json_string(site, "name") == name_of(other)) return json_string(site, "error").contains("credential");
  }
  return true;
}

}  // namespace

Administrator::Administrator(Deployment& sites) : sites_(sites) {
  if (!pair(0, 1) || !pair(0, 2)) throw Violation("scenario: the first pairing was refused");
}

bool Administrator::pair(SiteId primary, SiteId site) {
  const Reply invited = sites_.admin(primary, "POST", "sites/invite",
                                     {{"site", name_of(site)}, {"name", name_of(primary)}, {"url", url_of(primary)}});
  const Json request = {{"invitation", json_string(invited.json(), "invitation")}, {"url", url_of(site)}};
  return invited.ok() && sites_.admin(site, "POST", "sites/join", request).ok();
}

void Administrator::note_recovery() {
  if (!lost_) return;
  const Json now = status(*lost_);
  if (json_string(now, "role") == "restored" || json_member(now, "copyAgeSeconds").is_null()) return;
  for (const Json& other : json_member(now, "sites")) {
    if (json_flag(other, "equal")) lost_.reset();
  }
}

void Administrator::promote(SiteId site, bool force) {
  note_recovery();
  if (site == lost_ || (!force && sites_.acts_as_primary(site))) return;
  if (sites_.admin(site, "POST", "sites/promote", {{"force", force}}).ok()) sites_.model.promote(site);
}

void Administrator::back_up(SiteId site) {
  note_recovery();
  if (site == lost_) return;
  sites_.note(name_of(site) + ": backup");
  backups_[site] = sites_.model.known[site];
  sites_[site].back_up();
  backups_[site]->possible = sites_.model.known[site].possible;
}

bool Administrator::lose(SiteId site) {
  note_recovery();
  if (lost_ && lost_ != site) return false;
  lost_ = site;
  has_lost_any_ = true;
  const auto backup = std::exchange(backups_[site], std::nullopt);
  const std::string from = backup ? sites_.one_of({"nothing", "its backup", "a copy of its disk"}) : "nothing";
  sites_.note(name_of(site) + ": lost, and starts with " + from);
  sites_[site].power_off();
  sites_.model.known[site] = from == "nothing" ? Knowledge() : *backup;
  if (from == "a copy of its disk") {
    sites_[site].roll_back_disk();
  } else {
    sites_[site].replace_disk();
  }
  if (from == "its backup") sites_[site].restore_backup();
  sites_[site].start();
  return true;
}

SiteId Administrator::choose_primary() {
  const auto rank = [this](SiteId site) {
    return std::tuple(site != lost_, json_number(status(site), "epoch"), sites_.acts_as_primary(site));
  };
  return std::ranges::max(all_sites, {}, rank);
}

void Administrator::remove_former_namespace(SiteId site) {
  sites_.delete_repositories(site, "lab");
  sites_.admin(site, "DELETE", "namespaces/lab?purge=true");
}

bool Administrator::repair_access() {
  note_recovery();
  const SiteId primary = choose_primary();
  if (!sites_.acts_as_primary(primary) || json_flag(status(primary), "conflict")) promote(primary, true);
  bool is_healthy = true;
  for (const SiteId site : all_sites) {
    const Json now = status(site);
    const std::string problems = format_json(json_member(now, "problems"));
    sites_.note(name_of(site) + ": " + json_string(now, "role") + " " + problems);
    is_healthy = is_healthy && json_flag(now, "healthy");
    if (site == primary) continue;
    if (problems.contains("an earlier namespace")) remove_former_namespace(site);
    if (!has_lost_any_ || !(lacks_pairing(now, primary) || lacks_pairing(status(primary), site))) continue;
    if (json_number(now, "epoch") >= json_number(status(primary), "epoch") && sites_.acts_as_primary(site))
      promote(primary, true);
    if (json_number(now, "epoch") > json_number(status(primary), "epoch")) promote(primary, true);
    pair(primary, site);
    is_healthy = false;
  }
  return is_healthy && json_flag(sites_.admin(primary, "GET", "sites/compare").json(), "equal");
}

void Administrator::repair_images(SiteId site) {
  const Json now = sites_.admin(site, "GET", "admin/push-mirrors").json();
  for (const Json& mirror : json_member(now, "mirrors")) {
    sites_.note(name_of(site) + ": " + format_json(mirror));
    const auto post = [&](const std::string& verb, Json body) {
      body["mirror"] = json_string(mirror, "name");
      sites_.admin(site, "POST", "admin/push-mirrors/" + verb, body);
    };
    if (const auto held = json_number(mirror, "heldDeletes")) post("confirm-deletes", {{"count", held}});
    for (const Json& problem : json_member(mirror, "problems")) {
      const std::string image = json_string(problem, "image");
      if (json_string(problem, "state") == "conflict") post("resolve", {{"image", image}, {"keep", "source"}});
    }
    post("check", {});
  }
}

}  // namespace hansa::three_sites
