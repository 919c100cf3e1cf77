#include "app/server/cache_extension.h"

#include <cstddef>

#include "app/server/client_authority.h"
#include "app/server/own_address.h"
#include "extensions/accounts/accounts.h"
#include "host/admin/cache_verbs.h"
#include "host/node/components.h"

namespace hansa::server {
namespace {

// A cache node learns of the other members from any one of them.
constexpr std::size_t members_in_join_url = 3;

}  // namespace

CacheExtension::CacheExtension(const ExtensionPorts& ports)
    : ports_(ports),
      roster_(ports.clock, ports.node.components().cluster, ports.node.components().cache_roster.name()) {}

Result<void> CacheExtension::start(const config::Config& config) {
  node::Node& node = ports_.node;
  node.components().cache_roster.set(
      [this](io::NodeId, io::PeerRequest request) { return roster_.serve(std::move(request)); });
  external_url_ = config.http.external_url;
  own_url_ = [config] { return own_address(config, config.http.port, network_facts()).url; };
  if (config.http.tls) client_ca_ = config.http.tls->client_ca;
  gateway_.emplace(
      cache::Gateway::Ports{node.accounts().cache_credentials(), node.mirror()->registry(), roster_, ports_.clock},
      cache::Gateway::Options{.secret = node.secret(), .external_url = external_url_});
  return read_client_authority();
}

Result<void> CacheExtension::reload(const config::Config&) {
  return read_client_authority();
}

Result<void> CacheExtension::read_client_authority() {
  HANSA_TRY(std::string fingerprint, client_authority(ports_.disk, client_ca_));
  gateway_->set_client_authority(std::move(fingerprint));
  return {};
}

std::vector<std::string> CacheExtension::default_servers() const {
  if (!external_url_.empty()) return {external_url_};
  std::vector<std::string> urls;
  if (const auto& cluster = ports_.node.components().cluster) {
    for (const auto members = cluster->members.members(); const cluster::MemberState& member : members) {
      const std::string& url = member.record.addresses.client;
      if (member.alive && !url.empty() && urls.size() < members_in_join_url) urls.push_back(url);
    }
  }
  if (urls.empty()) urls.push_back(own_url_());
  return urls;
}

admin::Verbs CacheExtension::admin_verbs() {
  admin::Verbs verbs;
  verbs["cache"] = [this](std::string request) {
    return admin::answer_cache({.credentials = ports_.node.accounts().cache_credentials(),
                                .audit = ports_.audit,
                                .default_servers = [this] { return default_servers(); }},
                               std::move(request));
  };
  return verbs;
}

void CacheExtension::add_metrics(metrics::Registry& registry) {
  registry.before_scrape([this, &registry] {
    registry.counter("hansa_cache_gateway_sent_bytes_total", "Bytes of blobs that cache nodes fetched with grants")
        .advance_to(static_cast<double>(gateway_->sent_bytes()));
    registry.counter("hansa_cache_gateway_refusals_total", "Requests with a wrong or revoked cache credential")
        .advance_to(static_cast<double>(gateway_->refused_credentials()));
  });
}

io::Task<Result<std::string>> CacheExtension::cluster_status() {
  HANSA_CO_TRY(std::string status, co_await ports_.node.cluster_status());
  if (!ports_.node.accounts().cache_credentials().any().value_or(false)) co_return status;
  const std::string nodes = co_await roster_.list_json();
  status.insert(status.rfind('}'), ",\"cache_nodes\":" + nodes);
  co_return status;
}

}  // namespace hansa::server
