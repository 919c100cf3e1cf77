#include "tests/three_sites/teams.h"

#include <fmt/core.h>

#include "tests/three_sites/images.h"

namespace hansa::three_sites {
namespace {

// A level is the number of these that a member has. Each role includes the earlier ones.
constexpr std::array<const char*, 3> roles = {"reader", "writer", "maintainer"};
constexpr std::array<const char*, 3> visibilities = {"private", "internal", "public"};  // Likewise.

std::string role_right(const std::string& member, const std::string& space, const char* role) {
  return fmt::format("{} is {} of {}", member, role, space);
}

void add_roles(const std::string& member, const std::string& space, const std::string& highest, const Names& needs,
               std::map<std::string, Names>& allowed) {
  for (const char* role : roles) {
    allowed[role_right(member, space, role)] = needs;
    if (role == highest) break;
  }
}

// Turns a user name into a Login::owner.
std::string owner_named(std::string user) {
  return user.starts_with("robot/") ? user.replace(user.find('/'), 1, " ") : "user " + user;
}

std::string robot_login(const Reply& reply) {
  return json_string(reply.json(), "username") + ":" + json_string(reply.json(), "secret");
}

}  // namespace

Teams::Teams(Deployment& sites) : sites_(sites) {
  sites_.model.promote(0);
  for (const char* name : {"eve", "ann", "bob"}) create_user(0, name);
  observe(0);
  outsider_ = logins_.at(0).text;
  create_namespace(
      0, "prod",
      parse_json(fmt::format(R"([{{"repositories": ["releases"], "keepTags": [{{"pulledWithin": "{}h"}}]}}])",
                             release_time.count())));
  create_robot(0, "prod", "ci");
  pipeline_ = logins_.back().text;
  for (const char* space : {"web", "lab"}) {
    create_namespace(0, space);
    create_robot(0, space, "ci");
    set_role(0, space, "ann", roles.size());
    if (sites_.random.one_in(3)) break;  // Two primaries may then each create lab.
  }
  set_role(0, "web", "robot/lab/ci", roles.size());
}

void Teams::change() {
  SiteId site = sites_.any_site();
  for (int tries = 0; tries < 4 && !sites_.acts_as_primary(site); ++tries) site = sites_.any_site();
  // An emptied site is a registry of its own until it has joined.
  if (json_string(sites_.admin(site, "GET", "sites").json(), "role") == "unpaired") return;
  const std::string user = sites_.one_of({"ann", "bob"});
  const std::string space = sites_.one_of({"web", "lab"});
  switch (sites_.random.below(13) / 2) {
    case 0: return change_user(site, user);
    case 1: return change_key(site);
    case 2: return change_namespace(site, space);
    case 3: return set_role(site, space, user, sites_.random.between(0, roles.size()));
    case 4: return change_robot(site, space, space == "lab" ? sites_.one_of({"ci", "cd"}) : "ci");
    case 5:
      return set_role(site, space, space == "web" ? "robot/lab/ci" : "robot/web/ci",
                      sites_.random.between(0, roles.size()));
  }
  site = sites_.any_site();
  const std::string owner = sites_.one_of({"user bob", "robot web/ci"});
  disable_locally(site, owner, !sites_.model.known[site].disabled.contains(owner));
}

void Teams::create_user(SiteId site, const std::string& name) {
  const std::string password = fmt::format("long-password-{}", logins_.size());
  if (!sites_.admin(site, "POST", "admin/users", {{"name", name}, {"password", password}}).ok()) return;
  note_creation(site, "user " + name);
  issue(site, {name + ":" + password, "user " + name});
}

void Teams::change_user(SiteId site, const std::string& name) {
  const std::string path = "admin/users/" + name;
  const std::string owner = "user " + name;
  const Reply present = sites_.admin(site, "GET", path);
  if (!present.ok()) return create_user(site, name);
  const std::string password = fmt::format("long-password-{}", logins_.size());
  const bool is_admin = json_flag(present.json(), "admin");
  switch (sites_.random.below(4)) {
    case 0:
      if (!sites_.admin(site, "DELETE", path).ok()) return;
      note_deletion(site, owner);
      return set_right(site, owner + " is an administrator", false);
    case 1:
      if (!sites_.admin(site, "PATCH", path, {{"password", password}}).ok()) return;
      revoke_secrets(site, owner);
      return issue(site, {name + ":" + password, owner});
    case 2:
      if (!sites_.admin(site, "PATCH", path, {{"admin", !is_admin}}).ok()) return;
      return set_right(site, owner + " is an administrator", !is_admin);
    default: return toggle_disabled(site, owner, path);
  }
}

// A key can be revoked at any site.
void Teams::change_key(SiteId site) {
  std::string text = any_login(site);
  for (int tries = 0; tries < 4 && text.starts_with("robot/"); ++tries) text = any_login(site);
  const Login login = *std::ranges::find(logins_, text, &Login::text);
  if (!login.key_id.empty() && !sites_.random.one_in(4)) {
    site = sites_.any_site();
    if (sites_.admin(site, "DELETE", "admin/apikeys?id=" + login.key_id).ok()) set_right(site, text, false);
    return;
  }
  const Reply key = sites_.client(
      site, text, {"POST", "/zot/auth/apikey", R"({"label": "test"})", {{"Content-Type", "application/json"}}});
  if (!key.ok()) return;
  Names makers = login.needs;
  if (!login.key_id.empty()) makers.insert(text);
  issue(site, {text.substr(0, text.find(':') + 1) + json_string(key.json(), "apiKey"), login.owner,
               json_string(key.json(), "uuid"), makers});
}

void Teams::create_namespace(SiteId site, const std::string& name, const Json& retention) {
  const Reply made =
      sites_.admin(site, "POST", "namespaces", {{"name", name}, {"retention", retention}, {"confirm", true}});
  if (made.ok()) note_opening(site, name, made);
}

void Teams::note_opening(SiteId site, const std::string& name, const Reply& made) {
  const std::string open = "namespace " + name;
  created_[site][open] = json_string(made.json(), "createdAt");
  set_right(site, open, true);
  set_right(site, instance_of(site, open), true);
}

void Teams::change_namespace(SiteId site, const std::string& name) {
  const std::string path = "namespaces/" + name;
  const std::string open = "namespace " + name;
  if (!allowed_[site].contains(open)) {
    const Reply restored = sites_.admin(site, "PATCH", path, {{"deleted", false}});
    return restored.ok() ? note_opening(site, name, restored) : create_namespace(site, name);
  }
  if (name == "lab" && !sites_.random.one_in(3)) {
    const bool purges = sites_.random.one_in(2);
    if (!sites_.random.one_in(3)) sites_.delete_repositories(site, name);
    if (!sites_.admin(site, "DELETE", purges ? path + "?purge=true" : path).ok()) return;
    if (purges) set_right(site, instance_of(site, open), false);
    return set_right(site, open, false);
  }
  const std::size_t present = allowed_[site].count(name + " is internal") + allowed_[site].count(name + " is public");
  const std::size_t level = (present + sites_.random.between(1, 2)) % visibilities.size();
  if (!sites_.admin(site, "PATCH", path, {{"visibility", visibilities[level]}, {"confirm", true}}).ok()) return;
  for (std::size_t i = 1; i < visibilities.size(); ++i) set_right(site, name + " is " + visibilities[i], i <= level);
}

void Teams::set_role(SiteId site, const std::string& space, const std::string& user, std::size_t level) {
  const std::string path = "namespaces/" + space + "/members";
  const Reply reply = level == 0 ? sites_.admin(site, "DELETE", path + "?user=" + user)
                                 : sites_.admin(site, "PUT", path, {{"user", user}, {"role", roles.at(level - 1)}});
  if (reply.ok()) set_level(site, instance_of(site, owner_named(user)), space, level);
}

void Teams::create_robot(SiteId site, const std::string& space, const std::string& name) {
  const Reply robot =
      sites_.admin(site, "POST", "namespaces/" + space + "/robots", {{"name", name}, {"role", roles.back()}});
  if (!robot.ok()) return;
  const std::string owner = fmt::format("robot {}/{}", space, name);
  note_creation(site, owner);
  set_level(site, owner, space, roles.size());
  issue_to_robot(site, space, owner, robot);
}

void Teams::change_robot(SiteId site, const std::string& space, const std::string& name) {
  const std::string path = fmt::format("namespaces/{}/robots/{}", space, name);
  const std::string owner = fmt::format("robot {}/{}", space, name);
  if (!allowed_[site].contains(role_right(owner, space, roles.front()))) return create_robot(site, space, name);
  const std::size_t level = sites_.random.between(1, roles.size());
  switch (sites_.random.below(4)) {
    case 0:
      if (sites_.admin(site, "DELETE", path).ok()) note_deletion(site, owner);
      return;
    case 1:
      if (const Reply robot = sites_.admin(site, "POST", path + "/secret", Json::object()); robot.ok()) {
        revoke_secrets(site, owner);
        issue_to_robot(site, space, owner, robot);
      }
      return;
    case 2:
      if (sites_.admin(site, "PATCH", path, {{"role", roles.at(level - 1)}}).ok()) set_level(site, owner, space, level);
      return;
    default: return toggle_disabled(site, owner, path);
  }
}

// At a secondary, this request is a local disable. Sending it to enable lifts one at any site.
void Teams::toggle_disabled(SiteId site, const std::string& owner, const std::string& path) {
  if (!sites_.acts_as_primary(site) || sites_.model.known[site].disabled.contains(owner)) return;
  const bool disables = allowed_[site].contains(owner);
  if (sites_.admin(site, "PATCH", path, {{"disabled", disables}}).ok()) set_right(site, owner, !disables);
}

void Teams::disable_locally(SiteId site, const std::string& owner, bool disabled) {
  const std::size_t space = owner.find(' ');
  const Json body = {{"kind", owner.substr(0, space)}, {"name", owner.substr(space + 1)}, {"disabled", disabled}};
  if (!sites_.admin(site, "POST", "sites/disabled", body).ok()) return;
  Names& names = sites_.model.known[site].disabled;
  names.erase(owner);
  if (disabled) names.insert(owner);
}

void Teams::lift_local_disables() {
  for (const SiteId site : all_sites) {
    for (const std::string& owner : Names(sites_.model.known[site].disabled)) disable_locally(site, owner, false);
  }
}

// Creating or deleting a name at a site ends its local disable there.
void Teams::note_creation(SiteId site, const std::string& owner) {
  sites_.model.known[site].disabled.erase(owner);
  set_right(site, owner, true);
}

void Teams::note_deletion(SiteId site, const std::string& owner) {
  sites_.model.known[site].disabled.erase(owner);
  set_right(site, owner, false);
  revoke_secrets(site, owner);
  std::erase_if(agreed_, [&](const auto& one) { return one.first.starts_with(owner); });
}

void Teams::issue(SiteId site, Login login) {
  set_right(site, login.text, true);
  logins_.push_back(std::move(login));
}

void Teams::issue_to_robot(SiteId site, const std::string& space, const std::string& owner, const Reply& robot) {
  const std::string open = "namespace " + space;
  created_[site][owner] = json_string(robot.json(), "createdAt");
  issue(site, {robot_login(robot), owner, "", {open, instance_of(site, open)}, instance_of(site, owner)});
}

void Teams::revoke_secrets(SiteId site, const std::string& owner) {
  for (const Login& login : logins_) {
    if (login.owner == owner) set_right(site, login.text, false);
  }
}

// A site revokes only what it had allowed.
void Teams::set_right(SiteId site, const std::string& right, bool granted) {
  if (granted) return sites_.model.grant(site, right);
  if (allowed_[site].contains(right)) sites_.model.revoke(site, right);
  std::erase_if(agreed_, [&](const auto& one) { return one.first == right || one.second.contains(right); });
}

void Teams::set_level(SiteId site, const std::string& member, const std::string& space, std::size_t level) {
  for (std::size_t i = 0; i < roles.size(); ++i) set_right(site, role_right(member, space, roles[i]), i < level);
}

std::string Teams::any_login(SiteId site) {
  std::vector<std::string> working;
  for (const Login& login : logins_) {
    if (allowed_[site].contains(login.text) && login.text != pipeline_ && login.text != outsider_)
      working.push_back(login.text);
  }
  return working.empty() ? outsider_ : sim::drawn_from(working, sites_.random);
}

void Teams::read_namespace(SiteId site, const std::string& name, Allowed& allowed, Json& members) {
  const std::string open = "namespace " + name;
  const std::string repository = name + (name == "prod" ? "/releases" : "/app");
  // This also finds images that have outlived their namespace, or have arrived before it.
  const Request list{"GET", "/v2/" + repository + "/tags/list"};
  if (sites_.client(site, outsider_, list).ok()) {
    allowed[name + " is internal"] = {open};
    if (sites_.client(site, "", list).ok()) allowed[name + " is public"] = {open};
  }
  if (name == "prod") return;
  const Reply reply = sites_.admin(site, "GET", "namespaces/" + name);
  const Json space = reply.json();
  if (!reply.ok() || space.contains("deletedAt")) return;
  created_[site][open] = json_string(space, "createdAt");
  allowed[open] = {};
  allowed[instance_of(site, open)] = {open};
  if (json_string(space, "visibility") == "public") allowed[name + " is public"] = {open};
  if (json_string(space, "visibility") != "private") allowed[name + " is internal"] = {open};
  members[name] = json_member(space, "members");
  const Json robots = sites_.admin(site, "GET", "namespaces/" + name + "/robots").json();
  for (const Json& robot : json_member(robots, "robots")) {
    const std::string owner = fmt::format("robot {}/{}", name, json_string(robot, "name"));
    created_[site][owner] = json_string(robot, "createdAt");
    add_roles(owner, name, json_string(robot, "role"), {open}, allowed);
    if (!json_flag(robot, "disabled")) allowed[owner] = {open};
  }
}

// A robot's role in the other namespace needs both to be open, and does not pass to a later robot of its name.
void Teams::read_members(SiteId site, const std::string& space, const Json& members, Allowed& allowed) {
  const Names both = {"namespace web", "namespace lab"};
  for (const Json& member : members) {
    if (json_flag(member, "stale")) continue;
    const std::string owner = owner_named(json_string(member, "user"));
    add_roles(instance_of(site, owner), space, json_string(member, "role"),
              owner.starts_with("robot ") ? both : Names{"namespace " + space}, allowed);
  }
  if (allowed.contains(space + " is internal")) return;
  for (const Login& login : logins_) {
    if (login.robot.empty() || login.needs.contains("namespace " + space) || login.text == pipeline_) continue;
    if (sites_.client(site, login.text, {"GET", "/v2/" + space + "/app/tags/list"}).ok())
      add_roles(login.robot, space, roles.front(), both, allowed);
  }
}

void Teams::observe(SiteId site) {
  Allowed allowed;
  for (const Login& login : logins_) {
    if (!sites_.client(site, login.text, {"GET", "/v2/"}).ok()) continue;
    // A robot of a deleted namespace has no rights, whether or not it can log in.
    const bool is_of_lab = login.owner.starts_with("robot lab/");
    if (is_of_lab && sites_.client(site, login.text, {"GET", "/v2/lab/app/tags/list"}).status == 403) continue;
    allowed[login.text] = login.needs;
    allowed[login.text].insert(login.owner);
  }
  const Json users = sites_.admin(site, "GET", "admin/users").json();
  for (const Json& user : json_member(users, "users")) {
    const std::string owner = "user " + json_string(user, "name");
    created_[site][owner] = json_string(user, "createdAt");
    if (!json_flag(user, "disabled")) allowed[owner] = {};
    if (json_flag(user, "admin")) allowed[owner + " is an administrator"] = {};
  }
  Json members;
  for (const char* name : {"prod", "web", "lab"}) read_namespace(site, name, allowed, members);
  for (const char* name : {"web", "lab"}) read_members(site, name, members[name], allowed);
  for (const auto& [what, rights] : allowed) {
    if (!allowed_[site].contains(what)) sites_.note(fmt::format("{} + {}", name_of(site), what));
  }
  for (const auto& [what, rights] : allowed_[site]) {
    if (!allowed.contains(what)) sites_.note(fmt::format("{} - {}", name_of(site), what));
  }
  allowed_[site] = std::move(allowed);
}

void Teams::check(SiteId site) const {
  for (auto [what, rights] : allowed_[site]) {
    rights.insert(what);
    for (const std::string& right : rights) {
      const bool is_granted = sites_.model.is_granted(site, right);
      if (is_granted && !sites_.model.is_revoked(site, right)) continue;
      throw Violation(fmt::format("{}: {} allows '{}' without the right '{}'", is_granted ? "revocations" : "grants",
                                  name_of(site), what, right));
    }
  }
}

// No revocation is on its way if all links are up and all sites know the same.
void Teams::note_agreement() {
  for (const SiteId site : all_sites) {
    if (allowed_[site] != allowed_[0] || sites_.model.known[site].certain != sites_.model.known[0].certain ||
        std::ranges::count(sites_.links[site], Link::up) != site_count)
      return;
  }
  agreed_.insert(allowed_[0].begin(), allowed_[0].end());
}

void Teams::check_convergence() const {
  Allowed expected = agreed_;
  for (const Allowed& allowed : allowed_) expected.insert(allowed.begin(), allowed.end());
  for (const auto& [what, rights] : expected) {
    for (const SiteId site : all_sites) {
      if (!allowed_[site].contains(what))
        throw Violation(fmt::format("convergence: {} lacks \"{}\"", name_of(site), what));
    }
  }
}

}  // namespace hansa::three_sites
