// `hansa apply` makes namespaces equal to a file.
#include <cstdio>
#include <fstream>
#include <string>
#include <utility>

#include "extensions/namespaces/api/routes.h"
#include "extensions/namespaces/setup/commands.h"
#include "host/config/units.h"
#include "host/config/value.h"

namespace hansa::cli {
namespace {

constexpr const char* apply_help =
    R"(Every namespace of the file is checked before any is changed. Others are left alone.
An omitted field gets its default, except that an omitted quota or list of robots stays as it is. The file holds no
secrets: those of new robots are printed once.

Example of a file:
  namespaces:
    - name: team
      members:
        - {user: ann, role: owner}
        - {group: dev, source: ldap, role: writer}
      robots:
        - {name: ci, role: writer})";

struct ApplyArguments : NamespaceTarget {
  std::string file;
  bool dry_run = false;
  bool confirm = false;
};

// YAML leaves the type of a scalar to its reader, and only counts and sizes are numbers.
Json json_of_file_value(const config::Value& value, std::string_view key) {
  using Kind = config::Value::Kind;
  Json json = value.kind == Kind::map ? Json::object() : Json::array();
  switch (value.kind) {
    case Kind::null: return nullptr;
    case Kind::boolean: return value.text == "true";
    case Kind::number:
    case Kind::text: {
      const auto number = config::parse_size(value.text);
      return number && (key.ends_with("Count") || key.ends_with("Bytes")) ? Json(*number) : Json(value.text);
    }
    case Kind::list:
      for (const config::Value& item : value.items) json.push_back(json_of_file_value(item, key));
      break;
    case Kind::map:
      for (const auto& field : value.fields) json[field.name] = json_of_file_value(field.value, field.name);
      break;
  }
  return json;
}

void print_applied(const Json& entry, bool dry_run) {
  const std::string result = json_string(entry, "result");
  std::printf("%s: %s%s\n", json_string(entry, "name").c_str(), dry_run && result != "unchanged" ? "would be " : "",
              result.c_str());
  for (const std::string& line : json_strings(entry, "changes")) std::printf("  %s\n", line.c_str());
  if (entry.contains("covers")) {
    std::printf("  covers %s%s\n", json_string(entry, "covers").c_str(), dry_run ? ", which needs --confirm" : "");
  }
  for (const Json& robot : json_member(entry, "robots")) print_robot_secret(robot);
}

Result<void> run_apply_command(const ApplyArguments& arguments) {
  HANSA_TRY(Json body, read_namespaces_file(arguments.file));
  body["dryRun"] = arguments.dry_run;
  body["confirm"] = arguments.confirm;
  HANSA_TRY(NamespaceClient client, NamespaceClient::open(arguments));
  HANSA_TRY(const Json answer,
            client.send({.method = "POST", .path = namespaces::apply_path, .body = std::move(body)}));
  if (arguments.json) {
    std::puts(format_json(answer).c_str());
  } else {
    for (const Json& entry : json_member(answer, "namespaces")) print_applied(entry, arguments.dry_run);
  }
  if (!answer.contains("error")) return {};
  return make_error(ErrorCode::unavailable, json_string(answer, "error") + "\nRepeat the command to apply the rest.");
}

void define_apply_command(CLI::App& app, ApplyArguments& arguments) {
  CLI::App* const command = app.add_subcommand("apply", "Make namespaces equal to a YAML or JSON file");
  command->footer(apply_help);
  command->add_option("-f,--file", arguments.file, "The file, or - for standard input")->required();
  command->add_flag("--dry-run", arguments.dry_run, "Only show the difference");
  command->add_flag("--confirm", arguments.confirm,
                    "Take over existing repositories, patterns and mirror destinations");
  arguments.command = arguments.add_to(command);
}

}  // namespace

Result<Json> read_namespaces_file(const std::string& file) {
  std::ifstream stream(file == "-" ? "/dev/stdin" : file, std::ios::binary);
  std::string text(config::max_config_file + 1, '\0');
  stream.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (!stream.is_open() || stream.bad()) return make_error(ErrorCode::io, "cannot read " + file);
  text.resize(static_cast<std::size_t>(stream.gcount()));
  if (text.size() > config::max_config_file) {
    return make_error(ErrorCode::too_large, file + ": is larger than " + format_size(config::max_config_file));
  }
  const auto value = config::parse_file(file, text);
  if (!value) return Error(value.error()).with_context(file);
  Json body = json_of_file_value(*value, "");
  // The file must not confirm itself.
  if (body.size() == 1 && body.contains("namespaces")) return body;
  return make_error(ErrorCode::invalid, file + ": must have the key \"namespaces\" and no other");
}

void add_apply_command(Commands& commands) {
  commands.add(define_apply_command, [](const ApplyArguments& arguments) {
    const auto done = run_apply_command(arguments);
    return done ? 0 : fail(done.error());
  });
}

}  // namespace hansa::cli
