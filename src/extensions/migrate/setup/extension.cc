// Takes over zot's storage at the start. It must precede the extensions that add hooks, which do not apply to imports.
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "extensions/accounts/node_part.h"
#include "extensions/migrate/importer/operations.h"
#include "extensions/migrate/setup/commands.h"
#include "extensions/migrate/setup/zot_import.h"
#include "extensions/migrate/zot/trust_material.h"
#include "extensions/trust/key_store.h"
#include "extensions/trust/verifier.h"
#include "host/api/admin/openapi.h"
#include "host/api/admin/serve.h"
#include "host/config/config.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"
#include "host/server/system_ports.h"
#include "net/http/curl/client.h"

namespace hansa::server {
namespace {

// Imports the keys and certificates that zot would have used with the same configuration.

constexpr io::Duration max_trust_import_time = std::chrono::seconds(30);  // For each of the two sources.

class TrustImport {
 public:
  TrustImport(const Host& ports, const config::Config& config, trust::KeyStore& keys)
      : ports_(ports), storage_(config.storage), keys_(keys) {
    if (storage_.dynamodb) http_ = http::curl::make_client(ports.loops);
    if (config.extensions.get<trust::Settings>().notation)
      stores_ = {trust::Store::ca, trust::Store::signing_authority, trust::Store::tsa};
    if (config.extensions.get<trust::Settings>().cosign) stores_.push_back(trust::Store::cosign);
  }

  io::Task<void> run() {
    report(storage_.root, co_await io::with_deadline(max_trust_import_time, from_files()));
    if (!storage_.dynamodb) co_return;
    report("AWS Secrets Manager", co_await io::with_deadline(max_trust_import_time, from_secrets()));
  }

 private:
  using Entries = std::vector<importer::zot::TrustEntry>;

  io::Task<Result<void>> from_files() {
    for (const trust::Store store : stores_) {
      auto read = [&] { return importer::zot::read_trust_files(ports_.disk, storage_.root, store); };
      HANSA_CO_TRY(Entries entries, co_await io::blocking(io::Pool::disk, std::move(read)));
      HANSA_CO_RETURN_IF_ERROR(co_await store_all(store, std::move(entries), "zot's directory"));
    }
    co_return {};
  }

  io::Task<Result<void>> from_secrets() {
    const auto drivers = system_driver_ports(*http_, ports_.disk, ports_.clock, ports_.random, ports_.log);
    const aws::Setting region{storage_.dynamodb->region, "storage.cacheDriver.region"};
    const aws::Setting endpoint{storage_.dynamodb->endpoint, "storage.cacheDriver.endpoint"};
    for (const trust::Store store : stores_) {
      const std::string source = "secretsmanager-" + std::string(to_string(store));
      HANSA_CO_TRY(const bool done, co_await keys_.was_imported(source));
      if (done) continue;
      HANSA_CO_TRY(Entries entries, co_await importer::zot::read_trust_secrets(drivers, region, endpoint, store));
      HANSA_CO_RETURN_IF_ERROR(co_await store_all(store, std::move(entries), "AWS Secrets Manager"));
      HANSA_CO_RETURN_IF_ERROR(co_await keys_.set_imported(source));
    }
    co_return {};
  }

  io::Task<Result<void>> store_all(trust::Store store, Entries entries, std::string origin) {
    for (const importer::zot::TrustEntry& entry : entries) {
      Result<std::size_t> added = 0;
      if (entry.content) added = co_await keys_.import(store, *entry.content, origin);
      if (!added && added.error().code != ErrorCode::invalid) co_return std::move(added).error();
      if (!entry.content || !added) {
        const Error& error = entry.content ? added.error() : entry.content.error();
        ports_.log.warn("skipped one of zot's trusted keys", {{"path", entry.location}, {"error", error.message}});
      } else if (*added > 0) {
        ports_.log.info("imported zot's trusted keys", {{"path", entry.location}, {"count", *added}});
      }
    }
    co_return {};
  }

  void report(const std::string& source, const Result<void>& outcome) {
    if (outcome) return;
    ports_.log.warn("failed to import zot's trusted keys; the next start tries again",
                    {{"source", source}, {"error", outcome.error().message}});
  }

  const Host& ports_;
  const config::Storage& storage_;
  trust::KeyStore& keys_;
  std::vector<trust::Store> stores_;
  std::unique_ptr<io::HttpClient> http_;  // Only for Secrets Manager. It must not be destroyed on an event loop.
};

// Reads zot's directories at every start, and AWS Secrets Manager until that has succeeded once. A failure is only
// logged, because a missing key trusts nothing, and the next start tries again. Call it on the main thread.
void import_zot_trust(const Host& ports, const config::Config& config, trust::KeyStore& keys) {
  TrustImport import(ports, config, keys);
  io::asio::run_and_wait(ports.loops.executor(0), import.run());
}

class Migration final : public Extension {
 public:
  explicit Migration(Host& host) : host_(host) {}
  Result<void> start(const config::Config& config, Endpoints& endpoints) override;
  Result<void> prepare_logins(const config::Config& config, auth::AuthSettings&) override {
    prepared_readers_ = importer::ReadRules::of(config);
    return {};
  }
  void commit_logins() override {
    const MutexLock lock(mutex_);
    readers_ = prepared_readers_;
  }

 private:
  Result<void> import_layouts(const config::Storage& storage, const ImportKinds& kinds);
  api::Reply<importer::LookupAnswer> look_up(api::AdminCall& call, requests::ImportLookup request);
  importer::ReadRules readers() {
    const MutexLock lock(mutex_);
    return readers_;
  }

  Host& host_;
  importer::ReadRules prepared_readers_;
  Mutex mutex_;
  importer::ReadRules readers_ HANSA_GUARDED_BY(mutex_);
};

api::Reply<importer::LookupAnswer> Migration::look_up(api::AdminCall& call, requests::ImportLookup request) {
  co_return co_await importer::answer_lookup(host_.node.catalog(), call.access, readers(), request.name,
                                             request.lookup);
}

Result<void> Migration::import_layouts(const config::Storage& storage, const ImportKinds& kinds) {
  host_.set_activity("importing the OCI layouts in its data directory");
  const bool in_use = host_.node.status().repositories > 0;
  const bool shared = host_.node.components().cluster.has_value();
  std::vector<oci::RepositoryName> pending;
  for (const importer::ImportOptions& options : in_place_imports(storage)) {
    if (importer::was_imported(options.source)) continue;
    HANSA_TRY(const auto names, importer::pending_repositories(options));
    pending.insert(pending.end(), names.begin(), names.end());
  }
  HANSA_RETURN_IF_ERROR(wait_for_result(host_.loops.executor(0),
                                        kinds.settle_takeover(host_.node.catalog(), host_.log, std::move(pending))));

  for (importer::ImportOptions options : in_place_imports(storage)) {
    options.in_use = in_use;
    options.shared = shared;
    // A cluster member does not interrupt the import. Clients could change the imported images through other members,
    // and the next start would import them again.
    options.stop = [this, shared] { return host_.should_abort_start() && !shared; };
    const auto node = importer::make_local_destination(host_.node.registry(), host_.node.catalog(), options.transfer,
                                                       {.fills_caches = true});
    HANSA_RETURN_IF_ERROR(importer::import_at_start(*node, host_.loops.executor(0), options, host_.log));
  }
  return {};
}

api::Reply<answers::OperationMessage> answer_adoption(node::Node& node, ImportKinds kinds, AdoptionWork work,
                                                      api::AdminCall& /*call*/) {
  HANSA_CO_TRY(const std::string message, co_await run_adoption(node, std::move(kinds), work));
  co_return answers::OperationMessage{.message = message};
}

Result<void> Migration::start(const config::Config& config, Endpoints& endpoints) {
  node::Node& node = host_.node;
  HANSA_TRY(const auto kinds, ImportKinds::of(config));
  if (!config.storage.bucket) HANSA_RETURN_IF_ERROR(import_layouts(config.storage, kinds));
  if (node.status().repositories > 0) {
    host_.set_activity("importing zot's download counts");
    import_zot_downloads(host_, config.storage, node.catalog(), host_.should_abort_start);
  }
  if (config.http.has_login()) {
    host_.set_activity("importing zot's API keys, stars and bookmarks");
    import_zot_users(host_, config, accounts::of(node), host_.should_abort_start);
  }
  if (config.extensions.get<trust::Settings>().enabled()) {
    trust::KeyStore keys(node.catalog(), host_.audit);
    import_zot_trust(host_, config, keys);
  }
  const auto doing = [&](AdoptionWork work) { return std::bind_front(answer_adoption, std::ref(node), kinds, work); };
  endpoints.routes.push_back(api::serve(operations::look_up_for_import, std::bind_front(&Migration::look_up, this)));
  endpoints.routes.push_back(api::serve(operations::adopt_changes, doing(AdoptionWork::adopt_changes)));
  endpoints.routes.push_back(api::serve(operations::remove_originals, doing(AdoptionWork::remove_originals)));
  return {};
}

Result<void> configure_migrate_node(const config::Config& config, const SystemPorts*, node::Options& options) {
  HANSA_TRY(const auto kinds, ImportKinds::of(config));
  if (config.storage.bucket) add_adoption(options, kinds);
  return {};
}

void add_migrate_operations(api::OpenApi& document) {
  document.add(operations::look_up_for_import, operations::adopt_changes, operations::remove_originals);
}

}  // namespace

extern const ExtensionType migrate_extension{.configure_node = configure_migrate_node,
                                             .make = make_extension<Migration>,
                                             .add_commands = cli::add_import_command,
                                             .add_operations = add_migrate_operations};

}  // namespace hansa::server
