#include "extensions/users/records.h"

#include "catalog/records/record_json.h"

namespace hansa::users {

void for_fields(Is<User> auto& user, auto field) {
  field.required("name", user.name);
  field.required("id", user.id);
  field.required("hash", user.password_hash);
  field.required("loginStamp", user.login_stamp);
  field.required("keyStamp", user.key_stamp);
  field("groups", user.groups);
  field("admin", user.admin);
  field("disabled", user.disabled);
  field.sparse("suspended", user.suspended);
  field("hashImported", user.hash_imported);
  field("created", user.created_ms);
  field("passwordSet", user.password_set_ms);
}

void for_fields(Is<Administrators> auto& record, auto field) {
  field("n", record.count);
}

constinit const catalog::Codec<User> User::codec = catalog::json::codec<User>("user");
constinit const catalog::Codec<Administrators> Administrators::codec =
    catalog::json::codec<Administrators>("administrators");

}  // namespace hansa::users
