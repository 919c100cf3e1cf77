#include "app/server/trust_import.h"

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "app/server/system_ports.h"
#include "base/io/wait.h"
#include "extensions/migrate/zot/trust_material.h"
#include "net/http/curl/client.h"

namespace hansa::server {
namespace {

constexpr io::Duration max_trust_import_time = std::chrono::seconds(30);  // For each of the two sources.

class TrustImport {
 public:
  TrustImport(const ExtensionPorts& ports, const config::Config& config, trust::KeyStore& keys)
      : ports_(ports), storage_(config.storage), keys_(keys) {
    if (storage_.dynamodb) http_ = http::curl::make_client(ports.loops);
    if (config.extensions.trust.notation)
      stores_ = {trust::Store::ca, trust::Store::signing_authority, trust::Store::tsa};
    if (config.extensions.trust.cosign) stores_.push_back(trust::Store::cosign);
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
      HANSA_CO_CHECK(co_await store_all(store, std::move(entries), "zot's directory"));
    }
    co_return Result<void>{};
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
      HANSA_CO_CHECK(co_await store_all(store, std::move(entries), "AWS Secrets Manager"));
      HANSA_CO_CHECK(co_await keys_.set_imported(source));
    }
    co_return Result<void>{};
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
    co_return Result<void>{};
  }

  void report(const std::string& source, const Result<void>& outcome) {
    if (outcome) return;
    ports_.log.warn("failed to import zot's trusted keys; the next start tries again",
                    {{"source", source}, {"error", outcome.error().message}});
  }

  const ExtensionPorts& ports_;
  const config::Storage& storage_;
  trust::KeyStore& keys_;
  std::vector<trust::Store> stores_;
  std::unique_ptr<io::HttpClient> http_;  // Only for Secrets Manager. It must not be destroyed on an event loop.
};

}  // namespace

void import_zot_trust(const ExtensionPorts& ports, const config::Config& config, trust::KeyStore& keys) {
  TrustImport import(ports, config, keys);
  io::asio::run_and_wait(ports.loops.executor(0), import.run());
}

}  // namespace hansa::server
