#include "app/server/trust_extension.h"

#include <string>
#include <utility>

#include "app/server/trust_import.h"
#include "extensions/trust/api/routes.h"
#include "host/admin/trust_verbs.h"
#include "host/node/components.h"

namespace hansa::server {

Result<void> TrustExtension::start(const config::Config& config) {
  settings_ = config.extensions.trust;
  if (!settings_.enabled()) return {};
  import_zot_trust(ports_, config, keys_);
  service_ = trust::make_service(
      {.catalog = ports_.node.catalog(), .plane = ports_.node.components().plane, .log = ports_.log}, settings_);
  return {};
}

admin::Verbs TrustExtension::admin_verbs() {
  admin::Verbs verbs;
  verbs["trust"] = [this](std::string request) { return admin::answer_trust(keys_, std::move(request)); };
  return verbs;
}

std::vector<api::Route> TrustExtension::routes() {
  return api::trust_routes(keys_, settings_);
}

void TrustExtension::add_metrics(metrics::Registry& registry) {
  if (!service_) return;
  registry.before_scrape([this, &registry] {
    const trust::Statistics now = service_->statistics();
    registry.counter("hansa_trust_signature_reads_total", "Signature manifests that were read and checked")
        .advance_to(static_cast<double>(now.examined));
    registry.counter("hansa_trust_pending_verdicts_total", "Verdicts with a signature that could not be read in time")
        .advance_to(static_cast<double>(now.pending));
    registry.gauge("hansa_trust_cache_bytes", "Memory of the signatures that this node remembers")
        .set(static_cast<double>(now.cache_bytes));
  });
}

}  // namespace hansa::server
