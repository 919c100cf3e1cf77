// `hansa apply` makes namespaces equal to files, and `hansa namespaces export` prints such a file.
#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "base/strings.h"
#include "extensions/namespaces/operations.h"
#include "extensions/namespaces/setup/commands.h"
#include "extensions/namespaces/setup/team_files.h"
#include "host/config/value.h"

namespace hansa::cli {
namespace {

constexpr int apply_found_drift = 3;  // An exit code.

constexpr const char* apply_help =
    R"(Every namespace of the files is checked before any is changed. A directory means the .yaml, .yml and .json files
below it, and a YAML file may have several documents. An omitted field gets its default, except that an omitted quota or
list of robots stays as it is. With --dry-run, the exit code is 3 if the registry differs from the files.
`hansa namespaces export` prints such a file, and `hansa namespaces schema` its JSON schema.
See docs/how-to/manage-teams-from-git.md.

Example of a file:
  namespaces:
    - name: team
      members:
        - {user: ann, role: owner}
        - {group: dev, source: ldap, role: writer}
      robots:
        - {name: ci, role: writer, secret: {env: TEAM_CI_SECRET}})";

void print_applied(const answers::AppliedNamespace& entry, bool dry_run) {
  const std::string& result = entry.result;
  const std::string unconfirmed = dry_run ? ", which needs --confirm" : "";
  print_line(entry.name + ": " + (dry_run && result != "unchanged" ? "would be " : "") + result);
  for (const std::string& line : entry.changes) print_line("  " + line);
  for (const std::string& line : entry.kept) print_line("  ! " + line);
  for (const std::string& warning : entry.warnings) print_line("  warning: " + warning);
  if (!entry.covers.empty()) print_line("  covers " + entry.covers + unconfirmed);
  if (entry.removes_last_owner) print_line("  removes the last owner" + unconfirmed);
  if (entry.shortens_history) print_line("  shortens the history" + unconfirmed);
  for (const answers::Robot& robot : entry.robots) {
    if (robot.secret.empty()) {
      print_line(
          fmt::format("  the secret of {0} is not shown; `hansa robots rotate {0}` prints a new one", robot.username));
    } else {
      print_robot_secret(robot);
    }
  }
}

// Returns false for a namespace that the API has listed as deleted, or with another role than owner.
bool is_owned_namespace(const Json& entry) {
  const auto summary = read_answer<answers::NamespaceSummary>(entry);
  return summary.deleted_at.empty() && (summary.role.empty() || summary.role == "owner");
}

Result<std::vector<std::string>> owned_namespaces(Call& call) {
  HANSA_TRY(const Json visible,
            call.collect(request_for(operations::list_namespaces), &answers::NamespacePage::namespaces));
  std::vector<std::string> names;
  for (const Json& entry : visible) {
    if (is_owned_namespace(entry)) names.push_back(read_answer<answers::NamespaceSummary>(entry).name);
  }
  return names;
}

// Skips the entries of a printed list that the caller cannot change. If there is no other, the server refuses them.
void skip_foreign_namespaces(std::vector<TeamEntry>& entries) {
  if (std::ranges::none_of(entries, is_owned_namespace, &TeamEntry::fields)) return;
  std::erase_if(entries, [](const TeamEntry& entry) {
    if (is_owned_namespace(entry.fields)) return false;
    print_note(json_string(entry.fields, "name") + ": skipped, because the file lists it as deleted or as not yours");
    return true;
  });
}

// Puts the file and the line before a refusal by the server.
Error located_in_files(Error error, const std::vector<TeamEntry>& entries) {
  if (!error.details || !error.details->contains("entry")) return error;
  const auto position = strings::parse_number<std::size_t>(error.details->at("entry"));
  if (!position || *position >= entries.size()) return error;
  const std::string path = namespaces::field_of(error);
  const std::size_t dot = path.find('.');
  return std::move(error).with_context(
      entries[*position].place_of(dot == std::string::npos ? "" : path.substr(dot + 1)));
}

Result<Json> send_team_entries(Call& call, std::vector<TeamEntry> entries) {
  skip_foreign_namespaces(entries);
  HANSA_TRY(auto application, call.request<requests::NamespaceApplication>());
  const char* const managed_by = json_name(&requests::NamespaceSettings::managed_by);
  for (TeamEntry& entry : entries) {
    HANSA_RETURN_IF_ERROR(hash_robot_secrets(entry));
    // What the API has printed has a role. It is applied by hand, and no file manages the namespace because of that.
    if (entry.fields.is_object() && !entry.fields.contains(managed_by) &&
        !entry.fields.contains(json_name(&answers::Namespace::role)))
      entry.fields[managed_by] = entry.file.substr(entry.file.rfind('/') + 1);
    application.entries.push_back(entry.fields);
  }
  const Request request = request_for(operations::apply_namespaces, application);
  if (format_json(request.body).size() > namespaces::max_request_bytes) {
    return make_error(ErrorCode::too_large, "the namespaces of the files exceed " +
                                                format_size(namespaces::max_request_bytes) +
                                                "; divide them between several commands");
  }
  auto answer = call.send(request);
  if (!answer) return located_in_files(std::move(answer).error(), entries);
  return answer;
}

// Returns why --prune leaves a namespace that the files omit, or empty text. It never deletes an image.
Result<std::string> reason_to_keep(Call& call, const answers::Namespace& omitted) {
  const std::string& name = omitted.name;
  if (omitted.managed_by.empty())
    return "no file has managed it; add it to a file, or run `hansa namespaces delete " + name + "`";
  if (!omitted.may.delete_namespace) return "only an administrator may delete it";
  HANSA_TRY(const Json repositories, call.collect(request_for(operations::list_namespace_repositories, {name}),
                                                  &answers::RepositoryPage::repositories));
  for (const Json& repository : repositories) {
    if (read_answer<answers::DescribedRepository>(repository).manifests.value_or(0) > 0)
      return "it has images; `hansa namespaces delete " + name + " --with-repositories` deletes them too";
  }
  if (call.has("--confirm")) return "";
  // No name or path tells whether the files are those that declared it, because other repositories have the same ones.
  const bool has_history = omitted.history && parse_duration(omitted.history->keep_content_for) != io::Duration::zero();
  return fmt::format("it is managed by {}{}; if no pipeline still declares it, --confirm deletes it",
                     format_json(omitted.managed_by), has_history ? "" : " and could not be restored");
}

Result<answers::AppliedNamespace> prune_namespace(Call& call, const std::string& name) {
  HANSA_TRY(const auto omitted, call.ask(operations::get_namespace, {name}));
  HANSA_TRY(const std::string reason, reason_to_keep(call, omitted));
  if (!reason.empty())
    return answers::AppliedNamespace{
        .name = name, .result = "unchanged", .kept = {"is not in the files, but " + reason}};
  if (!call.has("--dry-run")) {
    const requests::NamespaceDeletion deletion{.name_space = name, .version = omitted.version.value_or("")};
    HANSA_RETURN_IF_ERROR(call.send(request_for(operations::delete_namespace, deletion)));
  }
  return answers::AppliedNamespace{.name = name, .result = "deleted", .changes = {"- namespace " + name}};
}

// Adds a result for each of the caller's namespaces that `entries` omit to `results`.
Result<void> prune_namespaces(Call& call, const std::vector<TeamEntry>& entries, Json& results) {
  std::set<std::string> listed;
  for (const TeamEntry& entry : entries) listed.insert(json_string(entry.fields, "name"));
  HANSA_TRY(const auto owned, owned_namespaces(call));
  for (const std::string& name : owned) {
    if (listed.contains(name)) continue;
    auto result = prune_namespace(call, name);
    if (!result) return std::move(result).error().with_context("namespace " + name);
    results.push_back(json_of(*result));
  }
  return {};
}

void hide_new_secrets(Json& results) {
  const char* const robots = json_name(&answers::AppliedNamespace::robots);
  for (Json& result : results) {
    if (!result.contains(robots)) continue;
    for (Json& robot : result[robots]) robot.erase(json_name(&answers::Robot::secret));
  }
}

Result<void> run_apply_command(Call& call) {
  HANSA_TRY(const auto entries, read_team_files(call.texts("--file")));
  if (entries.empty() && call.has("--prune"))
    return make_error(ErrorCode::invalid, "the files list no namespace, so --prune would delete all; check them");
  HANSA_TRY(Json answer, send_team_entries(call, entries));
  Json& results = answer[FieldName(&answers::AppliedNamespaces::namespaces).text];
  if (!call.has("--show-secrets")) hide_new_secrets(results);
  // The results so far are printed also after a failure, because they may have secrets.
  std::optional<std::string> failure = read_answer<answers::AppliedNamespaces>(answer).error;
  if (!failure && call.has("--prune")) {
    if (const auto pruned = prune_namespaces(call, entries, results); !pruned) failure = pruned.error().message;
  }
  const auto applied = read_answer<answers::AppliedNamespaces>(answer);
  call.print(answer, [&](const Json&) {
    for (const auto& entry : applied.namespaces) print_applied(entry, call.has("--dry-run"));
  });
  if (failure) return make_error(ErrorCode::unavailable, *failure + "\nRepeat the command to apply the rest.");
  const auto differs = [](const answers::AppliedNamespace& one) { return !one.changes.empty() || !one.kept.empty(); };
  if (call.has("--dry-run") && std::ranges::any_of(applied.namespaces, differs)) call.set_exit_code(apply_found_drift);
  return {};
}

// In the order of the file.
std::vector<FieldName> exported_fields() {
  using answers::Namespace;
  return {&Namespace::name,
          &Namespace::visibility,
          &Namespace::public_suspended,
          &Namespace::description,
          &Namespace::history,
          &Namespace::quota,
          &Namespace::retention,
          &Namespace::rules,
          &Namespace::members,
          &requests::DeclaredNamespace::robots};
}

// Omits empty texts and false. In particular, "disabled: false" would enable a robot that is disabled after the export.
Json exported_part(const Json& object, const std::vector<FieldName>& fields) {
  Json part = Json::object();
  for (const auto& [field] : fields) {
    const Json& value = json_member(object, field);
    if (!value.is_null() && value != "" && value != false) part[field] = value;
  }
  return part;
}

Result<Json> exported_namespace(Call& call, const std::string& name) {
  using answers::Robot;
  HANSA_TRY(Json shown, call.send(request_for(operations::get_namespace, {name})));
  Json& robots = shown[json_name(&requests::DeclaredNamespace::robots)];
  HANSA_TRY(robots, call.collect(request_for(operations::list_robots, {name}), &answers::RobotList::robots));
  for (Json& robot : robots) {
    robot = exported_part(
        robot, {&Robot::name, &Robot::role, &Robot::description, &Robot::scopes, &Robot::expires_at, &Robot::disabled});
  }
  return exported_part(shown, exported_fields());
}

// Escapes the characters that JSON allows in a text, but that YAML refuses or reads as line breaks.
std::string with_yaml_escapes(std::string json) {
  json = strings::replace_all(json, "\x7F", "\\u007f");
  for (int code = 0x80; code <= 0x9F; ++code) {
    json = strings::replace_all(json, std::string{'\xC2', static_cast<char>(code)}, fmt::format("\\u{:04x}", code));
  }
  for (const auto& [character, escape] : {std::pair{"\xE2\x80\xA8", "\\u2028"},
                                          {"\xE2\x80\xA9", "\\u2029"},
                                          {"\xEF\xBF\xBE", "\\ufffe"},
                                          {"\xEF\xBF\xBF", "\\uffff"}}) {
    json = strings::replace_all(json, character, escape);
  }
  return json;
}

// Returns `value` as YAML in one line. Texts are quoted as in JSON, so none is mistaken for another type.
std::string one_line_yaml(const Json& value) {
  if (!value.is_structured()) return format_json(value);
  std::string text;
  for (const auto& item : value.items()) {
    strings::append_item(text, ", ", (value.is_object() ? item.key() + ": " : "") + one_line_yaml(item.value()));
  }
  return value.is_object() ? "{" + text + "}" : "[" + text + "]";
}

std::string exported_yaml(const Json& entry) {
  std::string text;
  for (const auto& [field] : exported_fields()) {
    const Json& value = json_member(entry, field);
    if (value.is_null()) continue;
    text += fmt::format("{}{}:", text.empty() ? "  - " : "\n    ", field);
    if (value.is_array() && !value.empty()) {
      for (const Json& item : value) text += "\n      - " + one_line_yaml(item);
    } else {
      text += " " + one_line_yaml(value);
    }
  }
  return with_yaml_escapes(std::move(text));
}

}  // namespace

// Nothing is printed before all is read, so that a failure leaves no partial file.
Result<void> export_namespaces(Call& call) {
  constexpr std::size_t namespaces_per_note = 500;
  std::vector<std::string> names = call.texts("NAME");
  if (names.empty()) {
    HANSA_TRY(names, owned_namespaces(call));
  }
  Json entries = Json::array();
  std::string text = "namespaces:";
  for (const std::string& name : names) {
    HANSA_TRY(Json entry, exported_namespace(call, name));
    text += "\n" + exported_yaml(entry);
    entries.push_back(std::move(entry));
    if (entries.size() % namespaces_per_note == 0)
      print_note(fmt::format("read {} of {} namespaces", entries.size(), names.size()));
  }
  call.print({{"namespaces", entries}}, lines_of(text));
  if (names.size() > namespaces::max_applied_namespaces || text.size() >= config::max_config_file ||
      !config::parse_yaml(text)) {
    print_note("warning: this is more than one `hansa apply` accepts; divide the list into several files");
  }
  return {};
}

void add_apply_command(Commands& commands) {
  commands.add(Topic::access, "apply", "Create or update namespaces from YAML or JSON files")
      .details(apply_help)
      .with({text_option("-f,--file", "PATH", "A file, a directory, or - for standard input").required().repeated(),
             flag("--dry-run", "Only show the difference, and exit with 3 if there is one")
                 .field(&requests::NamespaceApplication::dry_run),
             flag("--confirm", "Remove a last owner, shorten a history, take over names, or let --prune delete")
                 .field(&requests::NamespaceApplication::confirm),
             flag("--delete-robots", "Delete the robots that a namespace's list omits")
                 .field(&requests::NamespaceApplication::delete_robots),
             flag("--prune", "List the namespaces that the files omit, and with --confirm delete the empty ones"),
             flag("--show-secrets", "Print the secrets that the registry makes for new robots")})
      .anywhere(run_apply_command);
  commands.find("namespaces")
      .verb("schema", "Print the JSON schema of the files for hansa apply")
      .standalone([](Call&) {
        print_line(lines_of(team_file_schema().dump(2)));
        return Result<void>();
      });
}

}  // namespace hansa::cli
