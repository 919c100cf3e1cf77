// Teams changes users, keys, namespaces, roles and robots, and compares what each site then allows with the model. It
// tries every secret that was ever issued.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tests/three_sites/deployment.h"

namespace hansa::three_sites {

class Teams {
 public:
  // Creates the first teams at the site 0, which becomes the primary.
  explicit Teams(Deployment& sites);

  // Tries a random change, mostly at a primary. REQUIRES: no time has passed since observe().
  void change();
  // Finds out what the site allows.
  void observe(SiteId site);
  // Checks that the site grants only what a primary has granted, and nothing that it knows to be revoked.
  void check(SiteId site) const;
  // Notes what all sites allow. It must stay until its user, robot or namespace is changed.
  void note_agreement();
  void lift_local_disables();
  // Checks that all sites allow the same, including what they had agreed on.
  void check_convergence() const;

  const std::string& pipeline() const { return pipeline_; }  // The login of a robot of prod, which is never changed.
  std::string any_login(SiteId site);                        // Returns one that works at the site, if there is any.

 private:
  struct Login {
    std::string text;   // NAME:SECRET.
    std::string owner;  // "user NAME" or "robot NAMESPACE/NAME".
    std::string key_id = {};
    Names needs = {};        // The namespace in which a robot was made, or the keys that have made a key.
    std::string robot = {};  // See instance_of().
  };
  // What a site allows, each with the further rights that it needs.
  using Allowed = std::map<std::string, Names>;

  void create_user(SiteId site, const std::string& name);
  void change_user(SiteId site, const std::string& name);
  void change_key(SiteId site);
  void create_namespace(SiteId site, const std::string& name, const Json& retention = {});
  void change_namespace(SiteId site, const std::string& name);
  void set_role(SiteId site, const std::string& space, const std::string& user, std::size_t level);
  void create_robot(SiteId site, const std::string& space, const std::string& name);
  void change_robot(SiteId site, const std::string& space, const std::string& name);
  void toggle_disabled(SiteId site, const std::string& owner, const std::string& path);
  void disable_locally(SiteId site, const std::string& owner, bool disabled);

  // Returns a name that a later user, robot or namespace of the same name does not have.
  std::string instance_of(SiteId site, const std::string& name) { return name + " of " + created_[site][name]; }
  void note_opening(SiteId site, const std::string& name, const Reply& made);
  void note_creation(SiteId site, const std::string& owner);
  void note_deletion(SiteId site, const std::string& owner);
  void issue_to_robot(SiteId site, const std::string& space, const std::string& owner, const Reply& robot);
  void issue(SiteId site, Login login);
  void revoke_secrets(SiteId site, const std::string& owner);
  void set_right(SiteId site, const std::string& right, bool granted);
  void set_level(SiteId site, const std::string& member, const std::string& space, std::size_t level);
  void read_namespace(SiteId site, const std::string& name, Allowed& allowed, Json& members);
  void read_members(SiteId site, const std::string& space, const Json& members, Allowed& allowed);

  Deployment& sites_;
  std::vector<Login> logins_;
  std::string pipeline_;
  std::string outsider_;  // The login of a user who never has a role.
  std::array<Allowed, site_count> allowed_;
  std::array<std::map<std::string, std::string>, site_count> created_;  // Times, by a name such as "user ann".
  Allowed agreed_;
};

}  // namespace hansa::three_sites
