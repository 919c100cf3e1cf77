// ScanExtension connects `extensions.search.cve` to the server. Without that section it only answers that scanning is
// off. A reload reads trivy's ignore file again; all other settings need a restart.
#include <fmt/core.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/io/asio/posix_process.h"
#include "base/io/problems.h"
#include "base/user_text.h"
#include "extensions/events/recorder.h"
#include "extensions/scan/management.h"
#include "extensions/scan/ports.h"
#include "extensions/scan/result_sweeper.h"
#include "extensions/scan/scanner.h"
#include "extensions/scan/setup/commands.h"
#include "extensions/scan/setup/config.h"
#include "extensions/scan/setup/operations.h"
#include "host/api/admin/openapi.h"
#include "host/api/admin/serve.h"
#include "host/api/body.h"
#include "host/api/external_url.h"
#include "host/server/data_directory.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"
#include "net/cloud/timestamp.h"
#include "net/http/curl/client.h"
#include "net/pki/files.h"
#include "net/upstream/remote/remote_client.h"
#include "registry/permissions.h"

namespace hansa::server {
namespace {

struct ScanParts {
  ScanParts(Host& server, events::Recorder& events, scan::Settings scan_settings)
      : settings(std::move(scan_settings)),
        ports{server.node.metadata(),
              server.node.catalog(),
              server.node.components().plane,
              *process,
              server.disk,
              server.clock,
              server.random,
              server.log,
              statistics,
              events},
        scope(server.loops.executor(0)) {}

  const scan::Settings settings;
  const std::unique_ptr<io::Process> process = io::asio::posix_process();
  scan::Statistics statistics;
  const scan::Ports ports;
  scan::ReportReader reports{ports.plane};
  scan::ResultSweeper sweeper{ports};
  scan::Gateway gateway{ports.plane, ports.random};
  // The next four are empty on a node without trivy.
  std::string trivy;
  std::unique_ptr<http::Server> listener;
  std::unique_ptr<io::HttpClient> http;
  std::unique_ptr<scan::Scanner> scanner;
  io::TaskScope scope;
};

class ScanExtension final : public Extension {
 public:
  explicit ScanExtension(Host& host) : host_(host) {}

  Result<void> start(const config::Config& config, Endpoints& endpoints) override;
  Result<void> reload(const config::Config& fresh, config::Config& running) override;
  void stop() override;

 private:
  Result<void> open_scanner(const config::Config& config);
  void add_admin_routes(std::vector<api::Route>& routes);
  api::Reply<answers::ScanStatus> get_status(api::AdminCall& call);
  api::Reply<api::Nothing> request_work(std::string_view key, api::AdminCall& call);
  api::Reply<http::Response> get_result(api::AdminCall& call, requests::ScannedImage image);

  Host& host_;

  std::unique_ptr<ScanParts> parts_;  // Null if scanning is off.
  std::optional<problems::Watch> database_watch_;
  std::optional<problems::Watch> trivy_watch_;
};

void measure_scan_database(metrics::Registry& registry, const scan::Ports& ports, scan::DatabaseKind kind) {
  const metrics::Labels labels = {{"database", std::string(to_string(kind))}};
  registry.counter("hansa_scan_database_downloads_total", "Downloads of a trivy database by this node", labels)
      .advance_to(static_cast<double>(ports.statistics.downloads[static_cast<std::size_t>(kind)]));
  const auto stored = ports.catalog.read(scan::read_database, kind);
  if (!stored) return;
  const auto& current = stored->record.current;
  const auto updated = cloud::parse_rfc3339(current ? current->updated_at : "");
  registry
      .gauge("hansa_scan_database_updated_timestamp_seconds",
             "When the trivy database in use was built, or 0 if there is none", labels)
      .set(updated ? static_cast<double>(cloud::unix_seconds(*updated)) : 0);
  registry.gauge("hansa_scan_database_failures", "Consecutive failed updates of a trivy database", labels)
      .set(stored->record.failures);
}

std::string scan_database_problem(catalog::Catalog& catalog) {
  constexpr std::uint32_t reported_failures = 3;
  for (const scan::DatabaseKind kind : scan::database_kinds) {
    const auto stored = catalog.read(scan::read_database, kind);
    if (!stored || stored->record.failures < reported_failures) continue;
    return "the updates of trivy's database \"" + std::string(to_string(kind)) +
           "\" keep failing; see `hansa scan status`";
  }
  return "";
}

void add_scan_metrics(metrics::Registry& registry, const scan::Ports& ports, bool has_trivy) {
  registry.before_scrape([&registry, &ports, has_trivy] {
    const auto gauge = [&registry](const std::string& name, std::uint64_t value, const std::string& help) {
      registry.gauge(name, help).set(static_cast<double>(value));
    };
    const scan::Statistics& now = ports.statistics;
    const auto scans = [&registry](const char* result) {
      return registry.counter("hansa_scans_total", "Scans that this node has run", {{"result", result}});
    };
    scans("scanned").advance_to(static_cast<double>(now.scanned));
    scans("failed").advance_to(static_cast<double>(now.failed));
    registry.counter("hansa_scan_seconds_total", "Time that the scans of this node have taken")
        .advance_to(static_cast<double>(now.scan_ms) / 1000);
    registry.counter("hansa_scan_sbom_failures_total", "SBOMs that this node could not make or store")
        .advance_to(static_cast<double>(now.sbom_failures));
    gauge("hansa_scan_trivy_available", has_trivy ? 1 : 0, "1 if this node has trivy, otherwise 0");
    gauge("hansa_scan_running", now.running, "Scans that this node is running");
    gauge("hansa_scan_queued", now.queued, "Manifests that this node has queued for a scan");
    gauge("hansa_scan_failed_manifests", now.failed_manifests, "Manifests in the registry whose last scan failed");
    for (const scan::DatabaseKind kind : scan::database_kinds) measure_scan_database(registry, ports, kind);
  });
}

constexpr std::string_view scanner_directory = "/_scanner";  // No repository of an imported layout has this name.
constexpr std::size_t gateway_connections_per_scan = 64;
constexpr std::size_t max_ignore_file_bytes = 4 * MiB;
constexpr io::Duration database_download_timeout = std::chrono::hours(2);

Error scanning_is_off() {
  return make_error(ErrorCode::wrong_state, "this node does not scan; add extensions.search.cve to its configuration");
}

Result<std::shared_ptr<const scan::Trivy>> make_trivy(io::Disk& disk, const std::string& program,
                                                      const scan::TrivySettings& settings) {
  Result<std::string> list = std::string();
  if (!settings.ignore_file.empty()) list = pki::read_file(disk, settings.ignore_file, max_ignore_file_bytes);
  if (list) list = user_text(*list, settings.ignore_file);
  if (!list) return std::move(list).error().with_context("extensions.search.cve.trivy.ignoreFile");
  std::vector<std::string> vex;
  for (const std::string& file : settings.vex_files) {
    auto document = pki::read_file(disk, file, max_ignore_file_bytes);
    if (document) document = user_text(*document);
    if (document) document = scan::prepare_vex(*document);
    if (!document) return std::move(document).error().with_context("extensions.search.cve.trivy.vexFiles: " + file);
    vex.push_back(*std::move(document));
  }
  return std::make_shared<const scan::Trivy>(program, settings, *std::move(list), std::move(vex));
}

Result<std::shared_ptr<upstream::Client>> make_database_client(const cloud::DriverPorts& ports,
                                                               const scan::Settings& settings,
                                                               const scan::DatabaseSource& source) {
  if (source.is_local()) return std::shared_ptr<upstream::Client>();
  return upstream::remote::make_client(ports, {.section = "extensions.search.cve.trivy",
                                               .urls = source.urls,
                                               .cert_dir = settings.cert_dir,
                                               .allowed_hosts = settings.allowed_hosts,
                                               .credentials_file = settings.credentials_file,
                                               .sync_timeout = database_download_timeout});
}

std::string registry_host(const std::string& external_url) {
  return external_url.empty() ? "localhost" : std::string(api::authority_of(external_url));
}

Result<void> ScanExtension::start(const config::Config& config, Endpoints& endpoints) {
  add_admin_routes(endpoints.routes);
  const auto& settings = config.extensions.get<config::Scans>();
  if (!settings) return {};
  parts_ = std::make_unique<ScanParts>(host_, *host_.services.get<events::Recorder*>(), *settings);
  const std::string& path = parts_->settings.trivy.path;
  parts_->trivy = parts_->process->find(path).value_or("");
  if (parts_->trivy.empty()) {
    host_.log.warn("failed to find trivy; this node serves the results of other nodes but scans nothing",
                   {{"path", path}, {"advice", "install trivy, or set extensions.search.cve.trivy.path"}});
  } else {
    HANSA_RETURN_IF_ERROR(open_scanner(config));
  }
  host_.loops.executor(0).post([&parts = *parts_] {
    parts.scope.spawn("scan sweeper", parts.sweeper.run());
    if (parts.scanner) parts.scanner->start(parts.scope);
  });
  endpoints.routes.push_back(api::serve(operations::scan_result, std::bind_front(&ScanExtension::get_result, this)));
  database_watch_.emplace(host_.log, problems::named("scan_database_not_updated"),
                          [this] { return scan_database_problem(host_.node.catalog()); });
  // In a cluster, other nodes may do the scans. The alert HansaScannerMissing covers a cluster without trivy.
  if (parts_->trivy.empty() && !host_.node.components().cluster) {
    trivy_watch_.emplace(host_.log, problems::named("scanner_failing"), [] {
      return "scans nothing, because it cannot find trivy; install it, or set extensions.search.cve.trivy.path";
    });
  }
  add_scan_metrics(endpoints.metrics, parts_->ports, parts_->scanner != nullptr);
  return {};
}

Result<void> ScanExtension::open_scanner(const config::Config& config) {
  ScanParts& parts = *parts_;
  const scan::Settings& settings = parts.settings;
  http::ServerOptions local;
  local.limits.connections = gateway_connections_per_scan * settings.concurrency;
  local.limits.connections_per_client = 0;
  local.limits.transfer_timeout = settings.trivy.timeout;  // Trivy reads a layer only as fast as it analyses it.
  HANSA_TRY(parts.listener,
            http::listen(host_.loops, local, std::bind_front(&scan::Gateway::handle, &parts.gateway), host_.log));
  parts.http = http::curl::make_client(host_.loops);
  // Only credential helpers read the environment.
  const cloud::DriverPorts driver{*parts.http,  host_.disk, host_.clock,
                                  host_.random, host_.log,  [](const std::string&) { return std::string(); }};
  scan::Scanner::Options options;
  options.settings = settings;
  options.directory = node_directory(config) + std::string(scanner_directory);
  options.addresses = {.gateway = fmt::format("{}:{}", local.address, parts.listener->port()),
                       .registry = registry_host(config.http.first_external_url())};
  HANSA_TRY(options.trivy, make_trivy(host_.disk, parts.trivy, settings.trivy));
  HANSA_TRY(options.database_client, make_database_client(driver, settings, settings.database));
  HANSA_TRY(options.java_database_client, make_database_client(driver, settings, settings.java_database));
  parts.scanner = std::make_unique<scan::Scanner>(parts.ports, parts.gateway, std::move(options));
  return parts.scanner->open();
}

Result<void> ScanExtension::reload(const config::Config& /*fresh*/, config::Config& /*running*/) {
  if (!parts_ || !parts_->scanner) return {};
  HANSA_TRY(auto trivy, make_trivy(host_.disk, parts_->trivy, parts_->settings.trivy));
  host_.loops.executor(0).post([&scanner = *parts_->scanner, trivy] { scanner.set_trivy(trivy); });
  return {};
}

void ScanExtension::add_admin_routes(std::vector<api::Route>& routes) {
  const auto writer_of = [this](std::string_view key) {
    return std::bind_front(&ScanExtension::request_work, this, key);
  };
  routes.push_back(api::serve(operations::scan_status, std::bind_front(&ScanExtension::get_status, this)));
  routes.push_back(api::serve(operations::retry_scans, writer_of(scan::keys::retry)));
  routes.push_back(api::serve(operations::update_scan_databases, writer_of(scan::keys::update)));
}

api::Reply<answers::ScanStatus> ScanExtension::get_status(api::AdminCall& /*call*/) {
  if (!parts_) co_return scanning_is_off();
  co_return co_await scan::describe_scans(parts_->ports, parts_->trivy);
}

api::Reply<api::Nothing> ScanExtension::request_work(std::string_view key, api::AdminCall& /*call*/) {
  if (!parts_) co_return scanning_is_off();
  HANSA_CO_RETURN_IF_ERROR(co_await scan::request_work(parts_->ports, key));
  co_return api::Nothing{};
}

api::Reply<http::Response> ScanExtension::get_result(api::AdminCall& call, requests::ScannedImage image) {
  HANSA_CO_RETURN_IF_ERROR(registry::require(call.access, auth::Action::read, image.name));
  HANSA_CO_TRY(auto reference, oci::parse_reference(image.reference));
  HANSA_CO_TRY(std::string body,
               co_await scan::describe_image(parts_->ports, parts_->reports, image.name, std::move(reference)));
  co_return api::json_response(std::move(body));
}

void ScanExtension::stop() {
  if (!parts_) return;
  close_and_wait(host_.loops.executor(0), parts_->scope);
  if (parts_->listener) parts_->listener->stop();
}

void declare_scan_keys(const config::Config& config, Agreement& keys) {
  const auto& scans = config.extensions.get<config::Scans>();
  const std::string trivy = "extensions.search.cve.trivy";
  keys.rule(scans_rule, scans ? "true" : "").covers("extensions.search", {"cve"});
  const std::string ignored = scans ? content_of_file(scans->trivy.ignore_file) : "";
  keys.rule(trivy + ".ignoreFile", ignored.empty() ? "" : rule_fingerprint(ignored)).covers(trivy, {"ignoreFile"});
  std::set<std::string> statements;
  if (scans) {
    for (const std::string& file : scans->trivy.vex_files) statements.insert(rule_fingerprint(content_of_file(file)));
  }
  keys.rule(trivy + ".vexFiles", fingerprint_of_values(statements)).covers(trivy, {"vexFiles"});
  keys.shared("extensions.search.cve", {"updateInterval", "maxAttempts"});
  keys.shared(trivy, {"dbRepository", "javaDBRepository", "vulnSeveritySources", "detectionPriority", "scanRemovedPkgs",
                      "sbom.enable", "sbom.format"});
  keys.local("extensions.search.cve", {"concurrency"});
  keys.local(trivy, {"path", "timeout", "credentialsFile", "certDir", "allowedHosts"});
}

void add_scan_operations(api::OpenApi& document) {
  using namespace operations;
  document.add(scan_status, retry_scans, update_scan_databases, scan_result);
}

}  // namespace

extern const ExtensionType scan_extension{.feature = &config::scan_feature,
                                          .make = make_extension<ScanExtension>,
                                          .declare_keys = declare_scan_keys,
                                          .add_commands = cli::add_scan_command,
                                          .add_operations = add_scan_operations};

}  // namespace hansa::server
