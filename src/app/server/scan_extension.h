// ScanExtension connects `extensions.search.cve` to the server. Without that section it only answers that scanning is
// off. A reload reads trivy's ignore file again; all other settings need a restart.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "app/server/extension.h"
#include "extensions/events/recorder.h"

namespace hansa::server {

class ScanExtension final : public Extension {
 public:
  ScanExtension(const ExtensionPorts& ports, events::Recorder& events);
  ~ScanExtension() override;

  Result<void> start(const config::Config& config) override;
  Result<void> reload(const config::Config& fresh) override;
  admin::Verbs admin_verbs() override;
  std::vector<api::Route> routes() override;
  void add_metrics(metrics::Registry& registry) override;
  void stop() override;

 private:
  struct Parts;
  Result<void> open_scanner(const config::Config& config);
  io::Task<Result<std::string>> run_verb(std::string verb);
  io::Task<Result<http::Response>> get_result(api::Call& call);

  const ExtensionPorts ports_;
  events::Recorder& events_;
  std::unique_ptr<Parts> parts_;  // Null if scanning is off.
};

}  // namespace hansa::server
