// `hansa scan` shows the state of the vulnerability scanner, repeats failed scans, or updates the databases.
#include <cstdio>
#include <string>

#include "base/json.h"
#include "extensions/scan/setup/commands.h"
#include "host/admin/admin_socket.h"
#include "host/cli/command_parts.h"
#include "host/cli/commands.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

constexpr const char* scan_help = R"(In a cluster, any node can run these commands for all nodes.

Examples:
  hansa scan status config.json
  hansa scan retry config.json      Repeat all failed scans
  hansa scan update config.json     Look for new databases now)";

std::string format_scan_database(const std::string& name, const Json& database) {
  const auto field = [&database](const char* key) { return json_text(database, key); };
  std::string text = "database " + name + ": " + (field("digest").empty() ? "none" : field("digest"));
  if (!field("updatedAt").empty()) text += ", built " + field("updatedAt");
  if (!field("checkedAt").empty()) text += "\n  checked " + field("source") + " at " + field("checkedAt");
  if (!field("error").empty()) text += "\n  the check failed: " + field("error");
  return text + "\n";
}

std::string format_scan_status(const Json& status) {
  const std::string trivy = json_text(status, "trivy");
  std::string text = trivy.empty()
                         ? "this node has no trivy and scans nothing\n"
                         : "this node scans with " + trivy + " (running: " + json_text(status, "running") + ")\n";
  for (const char* name : {"vulnerabilities", "java"}) {
    text += format_scan_database(name, json_member(json_member(status, "databases"), name));
  }
  const auto count = [&status](const char* state) { return json_text(json_member(status, "images"), state); };
  text += "images: " + count("scanned") + " scanned, " + count("outdated") + " scanned with an earlier database, " +
          count("pending") + " pending, " + count("failed") + " failed, " + count("not_scanned") +
          " waiting for a database\n";
  for (const Json& failure : json_member(status, "failures")) {
    const auto field = [&failure](const char* key) { return json_text(failure, key); };
    text += field("repository") + "@" + field("digest") + "\n  attempt " + field("attempts") + " failed at " +
            field("failedAt") + ": " + field("reason") + "\n";
  }
  return text;
}

void define_scan_command(CLI::App& app, VerbArguments& arguments) {
  arguments.command = app.add_subcommand("scan", "Show the state of vulnerability scans, or repeat failed ones");
  arguments.command->footer(scan_help)->require_subcommand(1);
  arguments.add_json_verb("status", "Show the databases, the progress and the failures");
  arguments.add_verb("retry", "Repeat all failed scans");
  arguments.add_verb("update", "Look for new databases now");
}

Result<void> run_scan_verb(const config::Config& config, const std::string& verb, const VerbArguments& arguments) {
  HANSA_TRY(const std::string answer, admin::request_answer(server::node_directory(config), "scan " + verb));
  const bool as_text = verb == "status" && !arguments.json;
  std::fputs((as_text ? format_scan_status(parse_json(answer)) : answer + "\n").c_str(), stdout);
  return {};
}

}  // namespace

void add_scan_command(Commands& commands) {
  commands.add_verbs(define_scan_command, run_scan_verb);
}

}  // namespace hansa::cli
