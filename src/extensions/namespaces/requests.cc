#include "extensions/namespaces/requests.h"

#include <fmt/core.h>

#include <algorithm>
#include <initializer_list>
#include <set>
#include <utility>

#include "base/json_fields.h"
#include "base/strings.h"
#include "catalog/internal_repository.h"
#include "extensions/accounts/times.h"
#include "host/config/units.h"

namespace hansa::namespaces {
namespace {

// Reads the fields of one object, and names them by their path in errors.
class Fields {
 public:
  // A misspelled field must not pass for a change that has been made.
  static Result<Fields> of(const Json& object, std::string path, std::initializer_list<std::string_view> known) {
    if (!object.is_object()) {
      return field_error(ErrorCode::invalid, path.empty() ? "body" : path.substr(0, path.size() - 1),
                         "must be a JSON object");
    }
    Fields fields(object, std::move(path));
    for (const auto& [name, value] : object.items()) {
      if (std::ranges::count(known, name) > 0) continue;
      std::string names;
      for (const std::string_view one : known) strings::append_item(names, ", ", one);
      return fields.bad(name.substr(0, max_name_bytes), "is unknown; the fields are " + names);
    }
    return fields;
  }

  bool has(const char* name) const { return object_->contains(name); }
  const Json& operator[](const char* name) const { return json_member(*object_, name); }
  Error bad(const std::string& name, const std::string& problem) const {
    return field_error(ErrorCode::invalid, path_ + name, problem);
  }

  // Null counts as an empty text.
  Result<std::optional<std::string>> text(const char* name, std::size_t max_bytes) const {
    if (!has(name)) return std::optional<std::string>();
    if (!(*this)[name].is_null() && !(*this)[name].is_string()) return bad(name, "must be a string");
    std::string value = json_string(*object_, name);
    if (value.size() > max_bytes) return bad(name, fmt::format("must not be longer than {} bytes", max_bytes));
    // Commands print these texts to terminals.
    const auto is_control = [](unsigned char c) { return (c < ' ' && c != '\n' && c != '\t') || c == 0x7F; };
    if (std::ranges::any_of(value, is_control)) return bad(name, "must not contain control characters");
    return std::optional(std::move(value));
  }
  // Returns an empty string if the field is absent.
  Result<std::string> word(const char* name, std::size_t max_bytes = max_member_name_bytes) const {
    HANSA_TRY(auto value, text(name, max_bytes));
    if (value == "") return bad(name, "must not be empty");
    if (value && value->find_first_of("\n\t") != std::string::npos) return bad(name, "must be one line");
    return std::move(value).value_or("");
  }
  Result<std::string> name() const {
    HANSA_TRY(std::string value, word("name"));
    if (is_name(value)) return value;
    return bad("name", fmt::format("must have 1 to {} lower-case letters and digits, which . _ or - may separate, and "
                                   "must not be {}",
                                   max_name_bytes, catalog::internal_repository_name));
  }
  Result<std::optional<bool>> flag(const char* name) const {
    if (!has(name)) return std::optional<bool>();
    if (!(*this)[name].is_boolean()) return bad(name, "must be true or false");
    return std::optional(json_flag(*object_, name));
  }
  // Null counts as an empty list.
  Result<void> check_list(const char* name, std::size_t max_items) const {
    const Json& value = (*this)[name];
    if (value.is_null() || (value.is_array() && value.size() <= max_items)) return {};
    return bad(name, fmt::format("must be a list of at most {} items", max_items));
  }

 private:
  Fields(const Json& object, std::string path) : object_(&object), path_(std::move(path)) {}

  const Json* object_;
  std::string path_;
};

// Bounds what the encoder, which is recursive, will be given.
bool is_nested_deeper(const Json& value, int levels) {
  if (!value.is_structured()) return false;
  const auto is_too_deep = [levels](const Json& item) { return is_nested_deeper(item, levels - 1); };
  return levels == 0 || std::any_of(value.begin(), value.end(), is_too_deep);
}

Result<std::optional<Json>> read_restriction(const Fields& fields, const char* name, Json::value_t type) {
  constexpr int max_levels = 8;
  if (!fields.has(name)) return std::optional<Json>();
  const Json& value = fields[name];
  if (!value.is_null() && value.type() != type) {
    return fields.bad(name, type == Json::value_t::array ? "must be a list or null" : "must be an object or null");
  }
  if (is_nested_deeper(value, max_levels)) return fields.bad(name, "is nested too deeply");
  return std::optional<Json>(std::in_place, value.empty() ? Json() : value);
}

Result<io::Duration> read_history(const Json& object) {
  if (object.is_null()) return default_keep_content_for;
  HANSA_TRY(const Fields fields, Fields::of(object, "history.", {"keepContentFor"}));
  HANSA_TRY(const std::string text, fields.word("keepContentFor"));
  if (text.empty()) return default_keep_content_for;
  const auto duration = parse_days_or_duration(text);
  if (duration && *duration >= io::Duration::zero() && *duration <= max_keep_content_for) return *duration;
  return fields.bad("keepContentFor", "must be a duration from 0s to 366d, such as 36h or 14d");
}

Result<MemberEdit> read_member_name(const Fields& fields, std::string path) {
  HANSA_TRY(const std::string user, fields.word("user"));
  HANSA_TRY(const std::string group, fields.word("group"));
  if (user.empty() == group.empty()) return fields.bad("user", "a member needs either user or group");
  MemberEdit edit{.path = std::move(path)};
  edit.member.is_group = user.empty();
  edit.member.name = user + group;
  HANSA_TRY(edit.member.source, fields.word("source"));
  return edit;
}

Result<MemberEdit> read_member(const Json& object, const std::string& path) {
  // "stale" lets a client send back the list that it has received.
  HANSA_TRY(const Fields fields, Fields::of(object, path, {"user", "group", "source", "role", "stale"}));
  HANSA_TRY(MemberEdit edit, read_member_name(fields, path));
  HANSA_TRY(edit.member.role, fields.word("role"));
  if (!auth::parse_role(edit.member.role)) return fields.bad("role", "must be reader, writer, maintainer or owner");
  return edit;
}

Result<void> read_robot_values(const Fields& fields, RobotEdit& edit) {
  HANSA_TRY(edit.role, fields.text("role", max_name_bytes));
  if ((edit.role || edit.kind != RobotEdit::Kind::update) &&
      auth::parse_role(edit.role.value_or("")).value_or(auth::Role::owner) == auth::Role::owner) {
    return fields.bad("role", "must be reader, writer or maintainer");
  }
  HANSA_TRY(edit.description, fields.text("description", max_description_bytes));
  HANSA_TRY(edit.disabled, fields.flag("disabled"));
  if (!fields.has("expiresAt")) return {};
  HANSA_TRY(const auto expiry, fields.text("expiresAt", max_name_bytes));
  edit.expires_ms = fields["expiresAt"].is_null() ? 0 : accounts::parse_time(*expiry);
  if (!edit.expires_ms)
    return fields.bad("expiresAt", "must be null or an RFC 3339 time, such as 2030-01-31T00:00:00Z");
  return {};
}

Result<RobotEdit> read_whole_robot(const Json& object, RobotEdit::Kind kind, const std::string& path) {
  HANSA_TRY(const Fields fields, Fields::of(object, path, {"name", "role", "description", "expiresAt", "disabled"}));
  RobotEdit edit{.kind = kind, .path = path};
  HANSA_TRY(edit.name, fields.name());
  HANSA_RETURN_IF_ERROR(read_robot_values(fields, edit));
  // A file that does not mention `disabled` must not bring back a robot that was disabled after a leak.
  edit.description = edit.description.value_or("");
  edit.expires_ms = edit.expires_ms.value_or(0);
  return edit;
}

Result<void> read_settings(const Fields& fields, Edit& edit) {
  HANSA_TRY(const auto visibility, fields.text("visibility", max_name_bytes));
  if (visibility && !fields["visibility"].is_null() && visibility != "public" && visibility != "private") {
    return fields.bad("visibility", "must be private or public");
  }
  if (visibility) edit.is_public = visibility == "public";
  HANSA_TRY(edit.description, fields.text("description", max_description_bytes));
  if (fields.has("history")) {
    HANSA_TRY(edit.keep_content_for, read_history(fields["history"]));
  }
  HANSA_TRY(edit.quota, read_restriction(fields, "quota", Json::value_t::object));
  HANSA_TRY(edit.retention, read_restriction(fields, "retention", Json::value_t::array));
  HANSA_TRY(edit.rules, read_restriction(fields, "rules", Json::value_t::array));
  HANSA_RETURN_IF_ERROR(fields.check_list("members", max_members));
  edit.removes_other_members = fields.has("members");
  for (const Json& item : fields["members"]) {
    HANSA_TRY(MemberEdit member, read_member(item, fmt::format("members[{}].", edit.members.size())));
    edit.members.push_back(std::move(member));
  }
  return {};
}

Result<Edit> read_declared(const Json& object) {
  HANSA_TRY(const Fields fields, Fields::of(object, "",
                                            {"name", "visibility", "description", "members", "robots", "history",
                                             "quota", "retention", "rules"}));
  Edit edit{.kind = Edit::Kind::declare};
  HANSA_TRY(edit.name, fields.name());
  HANSA_RETURN_IF_ERROR(read_settings(fields, edit));
  edit.is_public = edit.is_public.value_or(false);
  edit.description = edit.description.value_or("");
  edit.keep_content_for = edit.keep_content_for.value_or(default_keep_content_for);
  if (!edit.retention) edit.retention.emplace();
  if (!edit.rules) edit.rules.emplace();
  edit.removes_other_members = true;
  HANSA_RETURN_IF_ERROR(fields.check_list("robots", max_robots));
  edit.removes_other_robots = fields.has("robots");
  for (const Json& item : fields["robots"]) {
    const std::string path = fmt::format("robots[{}].", edit.robots.size());
    HANSA_TRY(RobotEdit robot, read_whole_robot(item, RobotEdit::Kind::declare, path));
    if (std::ranges::count(edit.robots, robot.name, &RobotEdit::name) > 0) {
      return fields.bad(path + "name", "is listed twice");
    }
    edit.robots.push_back(std::move(robot));
  }
  return edit;
}

}  // namespace

std::optional<io::Duration> parse_days_or_duration(std::string_view text) {
  if (text != "0" && strings::parse_number<std::int64_t>(text)) return std::nullopt;  // It would mean nanoseconds.
  if (!text.ends_with('d')) return config::parse_duration(text);
  const auto days = strings::parse_number<std::uint16_t>(text.substr(0, text.size() - 1));
  return days ? std::optional<io::Duration>(std::chrono::days(*days)) : std::nullopt;
}

Result<Application> parse_creation(const Json& body) {
  HANSA_TRY(const Fields fields, Fields::of(body, "",
                                            {"name", "visibility", "description", "members", "history", "quota",
                                             "retention", "rules", "confirm"}));
  Edit edit{.kind = Edit::Kind::create};
  HANSA_TRY(edit.name, fields.name());
  HANSA_RETURN_IF_ERROR(read_settings(fields, edit));
  HANSA_TRY(const auto confirmed, fields.flag("confirm"));
  return Application{.edits = {std::move(edit)}, .confirmed = confirmed == true};
}

Result<Application> parse_application(const Json& body) {
  HANSA_TRY(const Fields fields, Fields::of(body, "", {"namespaces", "dryRun", "confirm"}));
  if (!fields.has("namespaces")) return fields.bad("namespaces", "is missing");
  HANSA_RETURN_IF_ERROR(fields.check_list("namespaces", max_applied_namespaces));
  HANSA_TRY(const auto dry_run, fields.flag("dryRun"));
  HANSA_TRY(const auto confirmed, fields.flag("confirm"));
  Application all{.edits = {}, .dry_run = dry_run == true, .confirmed = confirmed == true};
  std::set<std::string> names;
  for (const Json& item : fields["namespaces"]) {
    Result<Edit> edit = read_declared(item);
    if (edit && !names.insert(edit->name).second) edit = field_error(ErrorCode::invalid, "name", "is listed twice");
    if (!edit) return in_application(std::move(edit).error(), all.edits.size(), json_string(item, "name"));
    all.edits.push_back(*std::move(edit));
  }
  return all;
}

Result<Edit> parse_proposed_retention(const Json& body) {
  HANSA_TRY(const Fields fields, Fields::of(body, "", {"retention"}));
  Edit edit;
  HANSA_TRY(edit.retention, read_restriction(fields, "retention", Json::value_t::array));
  return edit;
}

Result<Edit> parse_change(std::string name, const Json& body) {
  HANSA_TRY(const Fields fields, Fields::of(body, "",
                                            {"visibility", "description", "members", "history", "quota", "retention",
                                             "rules", "version", "deleted"}));
  Edit edit{.name = std::move(name)};
  HANSA_RETURN_IF_ERROR(read_settings(fields, edit));
  HANSA_TRY(edit.version, fields.word("version"));
  HANSA_TRY(const auto deleted, fields.flag("deleted"));
  if (deleted == true) return fields.bad("deleted", "can only be false; use the method DELETE");
  edit.restores = deleted.has_value();
  if (edit.version.empty() && (edit.removes_other_members || edit.retention || edit.rules)) {
    return fields.bad("version", "is needed to replace a list, so that no other change of it is lost");
  }
  return edit;
}

Result<MemberEdit> parse_member(const Json& body) {
  return read_member(body, "");
}

Result<MemberEdit> parse_removed_member(const Json& query) {
  HANSA_TRY(const Fields fields, Fields::of(query, "", {"user", "group", "source"}));
  return read_member_name(fields, "");
}

Result<RobotEdit> parse_new_robot(const Json& body) {
  return read_whole_robot(body, RobotEdit::Kind::create, "");
}

Result<RobotEdit> parse_robot_change(std::string name, const Json& body) {
  HANSA_TRY(const Fields fields, Fields::of(body, "", {"role", "description", "expiresAt", "disabled", "version"}));
  RobotEdit edit{.name = std::move(name)};
  HANSA_RETURN_IF_ERROR(read_robot_values(fields, edit));
  HANSA_TRY(edit.version, fields.word("version"));
  return edit;
}

Result<DescriptionEdit> parse_description(std::string_view name_space, const Json& body) {
  HANSA_TRY(const Fields fields, Fields::of(body, "", {"repository", "description", "version"}));
  HANSA_TRY(const std::string name, fields.word("repository"));
  auto repository = oci::RepositoryName::parse(name);
  if (!repository || auth::namespace_of(*repository) != name_space) {
    return fields.bad("repository", fmt::format("must be the full name of a repository in {}", name_space));
  }
  HANSA_TRY(auto text, fields.text("description", max_repository_description_bytes));
  if (!text) return fields.bad("description", "is missing");
  HANSA_TRY(std::string version, fields.word("version"));
  return DescriptionEdit{*std::move(repository), *std::move(text), std::move(version)};
}

bool is_name(std::string_view name) {
  return name.size() <= max_name_bytes && !name.contains('/') && oci::RepositoryName::parse(name) &&
         !catalog::is_internal(name);
}

Error field_error(ErrorCode code, const std::string& field, const std::string& problem) {
  return make_error(code, Subject::request, field + ": " + problem).with_details({{"field", field}});
}

std::string field_of(const Error& error) {
  return error.details && error.details->contains("field") ? error.details->at("field") : "";
}

Error in_application(Error error, std::size_t position, std::string_view name) {
  const std::string entry = fmt::format("namespaces[{}]", position);
  const std::string field = field_of(error);
  error.message = (is_name(name) ? "namespace " + std::string(name) : entry) + ": " + error.message;
  if (field == "confirm") return error;
  return std::move(error).with_details({{"field", field.empty() ? entry : entry + "." + field}});
}

}  // namespace hansa::namespaces
