// Connects the verification of signatures (extensions.trust) and the management of its keys to the server.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/io/asio/posix_process.h"
#include "catalog/jobs/runner.h"
#include "extensions/trust/api/operations.h"
#include "extensions/trust/api/routes.h"
#include "extensions/trust/key_store.h"
#include "extensions/trust/keyless.h"
#include "extensions/trust/service.h"
#include "extensions/trust/setup/commands.h"
#include "extensions/trust/setup/config.h"
#include "host/api/admin/openapi.h"
#include "host/server/data_directory.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"

namespace hansa::server {
namespace {

constexpr std::string_view cosign_directory = "/_keyless";  // No repository of an imported layout has this name.

// It offers its trust::Verifier in Host::services, unless verification is off.
class TrustExtension final : public Extension {
 public:
  explicit TrustExtension(Host& host) : host_(host), keys_(host.node.catalog(), host.audit) {}
  Result<void> start(const config::Config& config, Endpoints& endpoints) override;
  void stop() override {
    if (scope_) close_and_wait(host_.loops.executor(0), *scope_);
  }

 private:
  Host& host_;
  trust::KeyStore keys_;
  const std::unique_ptr<io::Process> process_ = io::asio::posix_process();
  std::optional<trust::KeylessVerifier> keyless_;
  std::unique_ptr<trust::Service> service_;
  std::optional<io::TaskScope> scope_;
};

Result<void> TrustExtension::start(const config::Config& config, Endpoints& endpoints) {
  const auto& settings = config.extensions.get<trust::Settings>();
  std::ranges::move(api::trust_routes(keys_, settings), std::back_inserter(endpoints.routes));
  if (!settings.enabled()) return {};
  keyless_.emplace(trust::KeylessPorts{host_.node.catalog(), *process_, host_.disk, host_.log,
                                       process_->find(settings.cosign_path).value_or(""),
                                       node_directory(config) + std::string(cosign_directory)});
  service_ = trust::make_service({.catalog = host_.node.catalog(),
                                  .plane = host_.node.components().plane,
                                  .log = host_.log,
                                  .keyless = &*keyless_},
                                 settings);
  io::Executor& executor = host_.loops.executor(0);
  const jobs::Schedule schedule{.job = jobs::named("sweep-verdicts"),
                                .period = trust::rejection_lifetime,
                                .failure = "failed to remove old verdicts of cosign"};
  auto job = jobs::run(host_.node.catalog(), host_.log, schedule, [this](jobs::Round&) { return keyless_->sweep(); });
  call_and_wait(executor, [&] { scope_.emplace(executor).spawn("sweep the verdicts of cosign", std::move(job)); });
  host_.services.set<trust::Verifier*>(service_.get());
  endpoints.metrics.before_scrape([this, &registry = endpoints.metrics] {
    const trust::Statistics now = service_->statistics();
    registry.counter("hansa_trust_signature_reads_total", "Signature manifests that were read and checked")
        .advance_to(static_cast<double>(now.examined));
    registry.counter("hansa_trust_pending_verdicts_total", "Verdicts with a signature that could not be read in time")
        .advance_to(static_cast<double>(now.pending));
    registry.counter("hansa_trust_cosign_runs_total", "Runs of cosign for keyless signatures")
        .advance_to(static_cast<double>(keyless_->runs()));
    registry.gauge("hansa_trust_cache_bytes", "Memory of the signatures that this node remembers")
        .set(static_cast<double>(now.cache_bytes));
  });
  return {};
}

void declare_trust_keys(const config::Config& config, Agreement& keys) {
  const auto& settings = config.extensions.get<trust::Settings>();
  keys.rule(cosign_rule, settings.cosign ? "true" : "").covers("extensions.trust", {"enable", "cosign"});
  keys.rule(notation_rule, settings.notation ? "true" : "").covers("extensions.trust", {"notation"});
  keys.shared("extensions.trust", {"skipRevocationCheck"});
  keys.local("extensions.trust", {"cosignPath"});
}

void add_trust_operations(api::OpenApi& document) {
  using namespace operations;
  document.add(trust_cosign_keys, trust_notation_certificates, list_trust_keys, remove_trust_key, add_trust_keys);
}

}  // namespace

extern const ExtensionType trust_extension{.feature = &config::trust_feature,
                                           .make = make_extension<TrustExtension>,
                                           .declare_keys = declare_trust_keys,
                                           .add_commands = cli::add_trust_command,
                                           .add_operations = add_trust_operations};

}  // namespace hansa::server
