// Connects a store node to its cache nodes: the gateway, `hansa cache`, the status and the metrics.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "app/server/extension.h"
#include "extensions/cache/gateway/gateway.h"

namespace hansa::server {

class CacheExtension final : public Extension {
 public:
  explicit CacheExtension(const ExtensionPorts& ports);

  Result<void> start(const config::Config& config) override;
  Result<void> reload(const config::Config& fresh) override;
  admin::Verbs admin_verbs() override;
  void add_metrics(metrics::Registry& registry) override;

  // These two may be called after start().
  http::Handler before(http::Handler api) { return gateway_->before(std::move(api)); }
  // Returns Node::cluster_status(), with the field "cache_nodes" if there are credentials for any. Thread-safe.
  io::Task<Result<std::string>> cluster_status();

 private:
  Result<void> read_client_authority();
  std::vector<std::string> default_servers() const;

  const ExtensionPorts& ports_;
  cache::SharedRoster roster_;
  std::optional<cache::Gateway> gateway_;
  std::string client_ca_;  // The path in http.tls.cacert, or empty.
  std::string external_url_;
  std::function<std::string()> own_url_;
};

}  // namespace hansa::server
