// `hansa scan` shows the state of the vulnerability scanner, repeats failed scans, or updates the databases.
#include <fmt/core.h>

#include <string>

#include "extensions/scan/setup/commands.h"
#include "extensions/scan/setup/operations.h"

namespace hansa::cli {
namespace {

constexpr const char* scan_help =
    R"(In a cluster, any node acts for all nodes. See docs/how-to/scan-for-vulnerabilities.md.

Examples:
  hansa scan findings
  hansa scan status
  hansa scan retry)";

void print_scan_database(const std::string& name, const answers::ScanDatabase& database) {
  const std::string built = database.updated_at.value_or("").empty() ? "" : ", built " + *database.updated_at;
  print_line("database " + name + ": " + database.digest.value_or("none") + built);
  if (database.checked_at) print_line("  checked " + database.source + " at " + *database.checked_at);
  if (!database.error.empty()) print_line("  the check failed: " + database.error);
}

void print_scan_status(const answers::ScanStatus& status) {
  print_line(status.trivy ? fmt::format("this node scans with {} (running: {})", *status.trivy, status.running)
                          : "this node has no trivy and scans nothing");
  for (const char* name : {"vulnerabilities", "java"}) {
    if (status.databases.contains(name)) print_scan_database(name, status.databases.at(name));
  }
  const answers::ScanCounts& images = status.images;
  print_line(fmt::format(
      "images: {} scanned, {} scanned with an earlier database, {} pending, {} failed, {} waiting for a database",
      images.scanned, images.outdated, images.pending, images.failed, images.not_scanned));
  for (const answers::ScanFailure& failure : status.failures) {
    print_line(failure.repository + "@" + failure.digest);
    print_line(
        fmt::format("  attempt {} failed at {}: {}", failure.attempts, failure.failed_at.value_or(""), failure.reason));
  }
}

Result<void> request_scan_work(const api::Operation<api::Nothing, api::Nothing>& operation, const std::string& effect,
                               Call& call) {
  return call.perform(operation, effect + "; see hansa scan status");
}

}  // namespace

void add_scan_command(Commands& commands) {
  Command& command =
      commands.add(Topic::images, "scan", "List vulnerable images, and show or repeat scans").details(scan_help);
  command.verb("status", "Show the databases, the number of images in each state, and up to 100 failures")
      .anywhere([](Call& call) { return call.perform(operations::scan_status, print_scan_status); });
  command.verb("retry", "Repeat all failed scans")
      .anywhere(std::bind_front(request_scan_work, operations::retry_scans, "the failed scans will be repeated"));
  command.verb("update", "Look for new databases now")
      .anywhere(
          std::bind_front(request_scan_work, operations::update_scan_databases, "the databases will be checked now"));
}

}  // namespace hansa::cli
