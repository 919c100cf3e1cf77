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

}  // namespace hansa::users

namespace hansa::accounts {

template <>
std::string encode(const users::User& record) {
  return catalog::json::encode(record);
}

template <>
Result<users::User> decode(std::string_view value) {
  return catalog::json::decode<users::User>("user", value);
}

template <>
std::string encode(const users::Administrators& record) {
  return catalog::json::encode(record);
}

template <>
Result<users::Administrators> decode(std::string_view value) {
  return catalog::json::decode<users::Administrators>("administrators", value);
}

}  // namespace hansa::accounts
