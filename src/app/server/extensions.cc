#include "app/server/extensions.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "app/server/cache_extension.h"
#include "app/server/event_service.h"
#include "app/server/policy_extension.h"
#include "app/server/scan_extension.h"
#include "app/server/trust_extension.h"

namespace hansa::server {

// Extensions start in this order and stop in reverse, so a later one can use an earlier one.
Extensions::Extensions(ExtensionPorts ports) : ports_(std::move(ports)) {
  events::Recorder& recorder = add<EventService>().recorder();
  add<ScanExtension>(recorder);
  trust_ = &add<TrustExtension>();
  add<PolicyExtension>(*trust_, recorder);
  caches_ = &add<CacheExtension>();
}

Extensions::~Extensions() {
  while (!all_.empty()) all_.pop_back();
}

Result<void> Extensions::start(const config::Config& config) {
  for (const auto& extension : all_) HANSA_CHECK(extension->start(config));
  return {};
}

bool Extensions::reload(const config::Config& fresh) {
  bool all_applied = true;
  for (const auto& extension : all_) {
    if (const auto reloaded = extension->reload(fresh); !reloaded) {
      all_applied = false;
      ports_.log.error("failed to reload an extension; keeping its previous settings",
                       {{"error", reloaded.error().message}});
    }
  }
  return all_applied;
}

admin::Verbs Extensions::admin_verbs() {
  admin::Verbs verbs;
  for (const auto& extension : all_) verbs.merge(extension->admin_verbs());
  return verbs;
}

std::vector<api::Route> Extensions::routes() {
  std::vector<api::Route> routes;
  for (const auto& extension : all_) std::ranges::move(extension->routes(), std::back_inserter(routes));
  return routes;
}

void Extensions::add_metrics(metrics::Registry& registry) {
  for (const auto& extension : all_) extension->add_metrics(registry);
}

void Extensions::stop() {
  for (auto extension = all_.rbegin(); extension != all_.rend(); ++extension) (*extension)->stop();
}

trust::Verifier* Extensions::verifier() {
  return trust_->verifier();
}

}  // namespace hansa::server
