// The answers of `hansa users`. See base/answer.h.
#pragma once

#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct User {
  static constexpr const char* about = "A local user.";
  std::string name = {};
  std::string id = {};
  std::vector<std::string> groups = {};
  bool admin = false;
  bool disabled = false;
  bool suspended = false;
  bool in_htpasswd = false;
  std::string created_at = {};
  std::string password_set_at = {};
  std::string version = {};
};
void for_fields(Is<User> auto& self, auto field) {
  field("name", self.name);
  field("id", self.id, {"A later user of the same name has another."});
  field("groups", self.groups);
  field("admin", self.admin);
  field("disabled", self.disabled);
  field("suspended", self.suspended, {"A restore has disabled the user."});
  field("inHtpasswd", self.in_htpasswd, {"The htpasswd file of this node has the name, and decides about its logins."});
  field("createdAt", self.created_at, {.format = FieldFormat::time});
  field("passwordSetAt", self.password_set_at, {.format = FieldFormat::time});
  field("version", self.version, {"Changes with every edit."});
}

struct UserPage {
  std::vector<User> users = {};
  std::string next = {};
};
void for_fields(Is<UserPage> auto& self, auto field) {
  field("users", self.users);
  field.sparse("next", self.next, {"Present if there is another page."});
}

struct ImportedUsers {
  static constexpr const char* about = "The names of the file.";
  std::vector<std::string> created = {};
  std::vector<std::string> updated = {};
  std::vector<std::string> locked = {};
  std::vector<std::string> existing = {};
};
void for_fields(Is<ImportedUsers> auto& self, auto field) {
  field("created", self.created);
  field("updated", self.updated, {"Their imported hashes were replaced."});
  field("locked", self.locked, {"Local users of these names are disabled."});
  field("existing", self.existing, {"These users were not changed."});
}

}  // namespace hansa::answers
