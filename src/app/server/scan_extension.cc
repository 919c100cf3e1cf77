#include "app/server/scan_extension.h"

#include <chrono>
#include <functional>
#include <utility>

#include "app/server/close_scope.h"
#include "app/server/data_directory.h"
#include "app/server/scan_metrics.h"
#include "base/io/asio/posix_process.h"
#include "extensions/scan/management.h"
#include "extensions/scan/result_sweeper.h"
#include "extensions/scan/scanner.h"
#include "host/api/api.h"
#include "host/api/body.h"
#include "host/node/components.h"
#include "net/http/curl/client.h"
#include "net/pki/files.h"
#include "net/upstream/remote/remote_client.h"
#include "registry/permissions.h"

namespace hansa::server {
namespace {

constexpr std::string_view scanner_directory = "/_scanner";  // No repository of an imported layout has this name.
constexpr std::size_t gateway_connections_per_scan = 64;
constexpr std::size_t max_ignore_file_bytes = 4 * MiB;
constexpr io::Duration database_download_timeout = std::chrono::hours(2);

Error scanning_is_off() {
  return make_error(ErrorCode::unsupported, "this node does not scan; add extensions.search.cve to its configuration");
}

Result<std::shared_ptr<const scan::Trivy>> make_trivy(io::Disk& disk, const std::string& program,
                                                      const scan::TrivySettings& settings) {
  Result<std::string> list = std::string();
  if (!settings.ignore_file.empty()) list = pki::read_file(disk, settings.ignore_file, max_ignore_file_bytes);
  if (!list) return std::move(list).error().with_context("extensions.search.cve.trivy.ignoreFile");
  return std::make_shared<const scan::Trivy>(program, settings, *std::move(list));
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
  if (external_url.empty()) return "localhost";
  const std::string rest = external_url.substr(external_url.find("://") + 3);
  return rest.substr(0, rest.find('/'));
}

}  // namespace

struct ScanExtension::Parts {
  Parts(const ExtensionPorts& server, events::Recorder& events, scan::Settings scan_settings)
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

ScanExtension::ScanExtension(const ExtensionPorts& ports, events::Recorder& events) : ports_(ports), events_(events) {}

ScanExtension::~ScanExtension() = default;

Result<void> ScanExtension::start(const config::Config& config) {
  if (!config.extensions.scan) return {};
  parts_ = std::make_unique<Parts>(ports_, events_, *config.extensions.scan);
  const std::string& path = parts_->settings.trivy.path;
  parts_->trivy = parts_->process->find(path).value_or("");
  if (parts_->trivy.empty()) {
    ports_.log.warn("failed to find trivy; this node serves the results of other nodes but scans nothing",
                    {{"path", path}, {"advice", "install trivy, or set extensions.search.cve.trivy.path"}});
  } else {
    HANSA_CHECK(open_scanner(config));
  }
  ports_.loops.executor(0).post([&parts = *parts_] {
    parts.scope.spawn("scan sweeper", parts.sweeper.run());
    if (parts.scanner) parts.scanner->start(parts.scope);
  });
  return {};
}

Result<void> ScanExtension::open_scanner(const config::Config& config) {
  Parts& parts = *parts_;
  const scan::Settings& settings = parts.settings;
  http::ServerOptions local;
  local.limits.connections = gateway_connections_per_scan * settings.concurrency;
  local.limits.connections_per_client = 0;
  local.limits.transfer_timeout = settings.trivy.timeout;  // Trivy reads a layer only as fast as it analyses it.
  HANSA_TRY(parts.listener,
            http::listen(ports_.loops, local, std::bind_front(&scan::Gateway::handle, &parts.gateway), ports_.log));
  parts.http = http::curl::make_client(ports_.loops);
  // Only credential helpers read the environment.
  const cloud::DriverPorts driver{*parts.http,   ports_.disk, ports_.clock,
                                  ports_.random, ports_.log,  [](const std::string&) { return std::string(); }};
  scan::Scanner::Options options;
  options.settings = settings;
  options.directory = node_directory(config) + std::string(scanner_directory);
  options.addresses = {.gateway = local.address + ":" + std::to_string(parts.listener->port()),
                       .registry = registry_host(config.http.external_url)};
  HANSA_TRY(options.trivy, make_trivy(ports_.disk, parts.trivy, settings.trivy));
  HANSA_TRY(options.database_client, make_database_client(driver, settings, settings.database));
  HANSA_TRY(options.java_database_client, make_database_client(driver, settings, settings.java_database));
  parts.scanner = std::make_unique<scan::Scanner>(parts.ports, parts.gateway, std::move(options));
  return parts.scanner->open();
}

Result<void> ScanExtension::reload(const config::Config& /*fresh*/) {
  if (!parts_ || !parts_->scanner) return {};
  HANSA_TRY(auto trivy, make_trivy(ports_.disk, parts_->trivy, parts_->settings.trivy));
  ports_.loops.executor(0).post([&scanner = *parts_->scanner, trivy] { scanner.set_trivy(trivy); });
  return {};
}

admin::Verbs ScanExtension::admin_verbs() {
  return {{"scan", std::bind_front(&ScanExtension::run_verb, this)}};
}

io::Task<Result<std::string>> ScanExtension::run_verb(std::string verb) {
  if (!parts_) co_return scanning_is_off();
  if (verb == "status") co_return co_await scan::describe_scans(parts_->ports, parts_->trivy);
  if (verb != "retry" && verb != "update") co_return make_error(ErrorCode::invalid, "unknown command scan " + verb);
  ports_.log.info("received an admin command", {{"command", "scan " + verb}});
  const bool retry = verb == "retry";
  HANSA_CO_CHECK(co_await scan::request_work(parts_->ports, retry ? scan::keys::retry : scan::keys::update));
  co_return std::string(retry ? "the failed scans will be repeated" : "the databases will be checked now") +
      "; see hansa scan status";
}

std::vector<api::Route> ScanExtension::routes() {
  if (!parts_) return {};
  return {{.pattern = "/v2/{name}/_hansa/scan/{reference}",
           .need = api::Need::read,
           .handler = std::bind_front(&ScanExtension::get_result, this)}};
}

io::Task<Result<http::Response>> ScanExtension::get_result(api::Call& call) {
  HANSA_CO_CHECK(registry::require(call.access, auth::Action::read, call.repository));
  HANSA_CO_TRY(auto reference, oci::parse_reference(call.parameter));
  HANSA_CO_TRY(std::string body,
               co_await scan::describe_image(parts_->ports, parts_->reports, call.repository, std::move(reference)));
  co_return api::json_response(std::move(body));
}

void ScanExtension::add_metrics(metrics::Registry& registry) {
  if (parts_) add_scan_metrics(registry, parts_->ports, parts_->scanner != nullptr);
}

void ScanExtension::stop() {
  if (!parts_) return;
  close_and_wait(ports_.loops.executor(0), parts_->scope);
  if (parts_->listener) parts_->listener->stop();
}

}  // namespace hansa::server
