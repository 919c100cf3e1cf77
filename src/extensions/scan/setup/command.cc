// `hansa scan` shows the state of the vulnerability scanner, repeats failed scans, or updates the databases.
#include <string>

#include "extensions/scan/setup/commands.h"

namespace hansa::cli {
namespace {

constexpr const char* scan_help =
    R"(In a cluster, any node acts for all nodes. See docs/how-to/scan-for-vulnerabilities.md.

Examples:
  hansa scan status
  hansa scan retry)";

void print_scan_database(const std::string& name, const Json& database) {
  const auto field = [&database](const char* key) { return json_text(database, key); };
  const std::string built = field("updatedAt").empty() ? "" : ", built " + field("updatedAt");
  print_line("database " + name + ": " + (field("digest").empty() ? "none" : field("digest")) + built);
  if (!field("checkedAt").empty()) print_line("  checked " + field("source") + " at " + field("checkedAt"));
  if (!field("error").empty()) print_line("  the check failed: " + field("error"));
}

void print_scan_status(const Json& status) {
  const std::string trivy = json_text(status, "trivy");
  print_line(trivy.empty() ? "this node has no trivy and scans nothing"
                           : "this node scans with " + trivy + " (running: " + json_text(status, "running") + ")");
  for (const char* name : {"vulnerabilities", "java"}) {
    print_scan_database(name, json_member(json_member(status, "databases"), name));
  }
  const auto count = [&status](const char* state) { return json_text(json_member(status, "images"), state); };
  print_line("images: " + count("scanned") + " scanned, " + count("outdated") + " scanned with an earlier database, " +
             count("pending") + " pending, " + count("failed") + " failed, " + count("not_scanned") +
             " waiting for a database");
  for (const Json& failure : json_member(status, "failures")) {
    const auto field = [&failure](const char* key) { return json_text(failure, key); };
    print_line(field("repository") + "@" + field("digest"));
    print_line("  attempt " + field("attempts") + " failed at " + field("failedAt") + ": " + field("reason"));
  }
}

Result<void> request_scan_work(const char* path, const std::string& effect, Call& call) {
  return call.show({.method = "POST", .path = path}, effect + "; see hansa scan status");
}

}  // namespace

void add_scan_command(Commands& commands) {
  Command& command = commands.add(Topic::images, "scan", "Show or repeat vulnerability scans").details(scan_help);
  command.verb("status", "Show the databases, the number of images in each state, and up to 100 failures")
      .anywhere([](Call& call) { return call.show({.path = api::scans_path}, print_scan_status); });
  command.verb("retry", "Repeat all failed scans")
      .anywhere(std::bind_front(request_scan_work, api::scan_retry_path, "the failed scans will be repeated"));
  command.verb("update", "Look for new databases now")
      .anywhere(std::bind_front(request_scan_work, api::scan_update_path, "the databases will be checked now"));
}

}  // namespace hansa::cli
