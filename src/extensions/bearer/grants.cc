#include "extensions/bearer/grants.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "base/json.h"
#include "base/oci/name.h"
#include "net/jose/token.h"

namespace hansa::bearer {
namespace {

using Names = std::set<std::string, std::less<>>;

struct Granted {
  Names pull;
  Names push;
  Names remove;
  bool catalog = false;
};

class GrantedPolicy final : public auth::AccessPolicy {
 public:
  explicit GrantedPolicy(Granted granted) : granted_(std::move(granted)) {}

  bool allows(const auth::Identity&, auth::Action action, const oci::RepositoryName& repository) const override {
    switch (action) {
      case auth::Action::read: return granted_.pull.contains(repository.text());
      case auth::Action::create:
      case auth::Action::update: return granted_.push.contains(repository.text());
      case auth::Action::remove: return granted_.remove.contains(repository.text());
      case auth::Action::detect_collision: return false;
    }
    return false;
  }
  bool is_admin(const auth::Identity&) const override { return false; }
  bool allows_catalog(const auth::Identity&) const override { return granted_.catalog; }
  std::string read_set_key(const auth::Identity&) const override {
    std::string key = "granted";
    for (const std::string& name : granted_.pull) key += " " + name;  // A valid name has no space.
    return key;
  }

 private:
  const Granted granted_;
};

class WholeCatalogPolicy final : public auth::AccessPolicy {
 public:
  bool allows(const auth::Identity&, auth::Action action, const oci::RepositoryName&) const override {
    return action == auth::Action::read;
  }
  bool is_admin(const auth::Identity&) const override { return false; }
  bool reads_everything(const auth::Identity&) const override { return true; }
};

bool is_well_formed(const Json& entry) {
  const Json& actions = json_member(entry, "actions");
  const Json& expiry = json_member(entry, "exp");
  // A missing name must not count as the empty one, which grants the catalog.
  return json_member(entry, "name").is_string() && (actions.is_array() || actions.is_null()) &&
         (expiry.is_number() || expiry.is_null());
}

void add_entry(const Json& entry, Granted& granted) {
  const std::string type = json_text(entry, "type");
  const std::string name = json_text(entry, "name");
  const bool repository = type == "repository" && oci::RepositoryName::parse(name);
  for (const Json& action : json_member(entry, "actions")) {
    if (repository && (action == "pull" || action == "*")) granted.pull.insert(name);
    if (repository && (action == "push" || action == "*")) granted.push.insert(name);
    if (repository && (action == "delete" || action == "*")) granted.remove.insert(name);
    if (type == "registry" && name == "catalog" && action == "*") granted.catalog = true;
    if (type == "repository" && name.empty() && action == "pull") granted.catalog = true;
  }
}

}  // namespace

Result<Grants> read_grants(const std::string& claims, io::WallTime now) {
  const Json parsed = parse_json(claims);
  const Json& entries = json_member(parsed, "access");
  if (!(entries.is_array() || entries.is_null()) || !std::all_of(entries.begin(), entries.end(), is_well_formed)) {
    return make_error(ErrorCode::unauthenticated, "the token has a malformed access claim");
  }
  Grants grants;
  Granted current;
  Granted ever;  // Includes the expired entries, because an expiry must not widen the catalog.
  for (const Json& entry : entries) {
    add_entry(entry, ever);
    if (const Json& expiry = json_member(entry, "exp"); expiry.is_number()) {
      const io::WallTime end = jose::numeric_date(expiry.get<double>());
      if (end <= now) continue;
      grants.valid_until = std::min(grants.valid_until, end);
    }
    add_entry(entry, current);
  }
  const bool whole_catalog = current.catalog && ever.pull.empty() && ever.push.empty() && ever.remove.empty();
  grants.catalog_policy = grants.policy = std::make_shared<GrantedPolicy>(std::move(current));
  if (whole_catalog) grants.catalog_policy = std::make_shared<WholeCatalogPolicy>();
  return grants;
}

}  // namespace hansa::bearer
