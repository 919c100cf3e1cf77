#include "extensions/scan/scanner.h"

namespace hansa::scan {

Scanner::Scanner(const Ports& ports, Gateway& gateway, Options options)
    : ports_(ports),
      settings_(std::move(options.settings)),
      workspace_(ports, std::move(options.directory)),
      // Scans begin once there is a vulnerability database, so that one is fetched last.
      updaters_{
          DatabaseUpdater(ports, workspace_, DatabaseKind::java,
                          {ports, settings_.java_database, options.java_database_client}, settings_.update_interval),
          DatabaseUpdater(ports, workspace_, DatabaseKind::vulnerabilities,
                          {ports, settings_.database, options.database_client}, settings_.update_interval)},
      analyzer_(ports, workspace_, gateway, std::move(options.addresses)),
      runner_(ports, workspace_, analyzer_),
      dispatcher_(ports, runner_, settings_, std::move(options.trivy)) {}

void Scanner::start(io::TaskScope& scope) {
  scope.spawn("scan databases", run_updates(ports_, updaters_));
  scope.spawn("scan dispatcher", dispatcher_.run(scope));
}

}  // namespace hansa::scan
