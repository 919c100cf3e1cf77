// Connects the verification of signatures (extensions.trust) and the management of its keys to the server.
#pragma once

#include <memory>
#include <vector>

#include "app/server/extension.h"
#include "extensions/trust/key_store.h"
#include "extensions/trust/service.h"

namespace hansa::server {

class TrustExtension final : public Extension {
 public:
  explicit TrustExtension(const ExtensionPorts& ports) : ports_(ports), keys_(ports.node.catalog(), ports.audit) {}

  Result<void> start(const config::Config& config) override;
  // `hansa trust` also works while verification is off, so that keys can be added before it is enabled.
  admin::Verbs admin_verbs() override;
  std::vector<api::Route> routes() override;
  void add_metrics(metrics::Registry& registry) override;

  // Returns null before start(), and if verification is off.
  trust::Verifier* verifier() { return service_.get(); }

 private:
  const ExtensionPorts& ports_;
  trust::Settings settings_;
  trust::KeyStore keys_;
  std::unique_ptr<trust::Service> service_;
};

}  // namespace hansa::server
