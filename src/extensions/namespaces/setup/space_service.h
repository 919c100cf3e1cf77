// SpaceService connects the account of space to the peers, the status and the metrics. Use it on the main thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "extensions/namespaces/space/metrics.h"
#include "host/server/extension.h"

namespace hansa::server {

class SpaceService {
 public:
  static std::unique_ptr<node::Part> make_part(node::Node& node);

  // REQUIRES: the node has that part. The arguments must outlive the service.
  SpaceService(Host& host, policy::NamespaceSettings& settings);
  void start(Endpoints& endpoints);
  const namespaces::SpaceReport& report() const { return report_; }

 private:
  io::Task<Result<std::string>> status() const;

  Host& host_;
  const namespaces::SpaceReport report_;
  std::optional<namespaces::SpaceMetrics> metrics_;
  std::function<io::Task<Result<std::string>>()> inner_status_;
};

}  // namespace hansa::server
