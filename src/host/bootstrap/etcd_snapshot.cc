#include "host/bootstrap/etcd_snapshot.h"

#include <fmt/core.h>

#include <utility>
#include <vector>

#include "cluster/managed_etcd/backup.h"
#include "host/bootstrap/cluster_settings.h"
#include "host/server/main_thread.h"
#include "net/pki/cluster_directory.h"
#include "store/meta/etcd/grpc_channel.h"

namespace hansa::bootstrap {
namespace {

// This machine's voter comes first, because it needs no network.
std::vector<meta::etcd::ChannelSettings> voter_endpoints(const config::Config& config, std::vector<std::string> urls) {
  const managed_etcd::EtcdSettings etcd = etcd_settings(config, {});
  const std::string own = managed_etcd::client_url(etcd);
  if (std::erase(urls, own) > 0 || urls.empty()) urls.insert(urls.begin(), own);
  std::vector<meta::etcd::ChannelSettings> out;
  for (std::string& url : urls) {
    out.emplace_back().endpoint = std::move(url);
    out.back().tls = meta::etcd::ClientTls{.ca = etcd.ca, .certificate = etcd.certificate, .key = etcd.key, .issue = 0};
  }
  return out;
}

}  // namespace

Result<std::string> save_etcd_snapshot(const node::Ports& ports, const config::Config& config, const std::string& file,
                                       const std::function<bool()>& stop) {
  if (config.storage.bucket) return node::not_on_a_bucket("use `hansa backup`");
  HANSA_TRY(const auto directory, pki::read_cluster_directory(ports.disk, config.storage.root));
  const auto& external = config.cluster.etcd;
  if (!directory && !external) return node::not_in_a_cluster();
  meta::etcd::GrpcRuntime runtime;
  Result<managed_etcd::BackupInfo> taken = make_error(ErrorCode::unavailable, "no etcd endpoint is known");
  for (const auto& endpoint :
       external ? external_endpoints(*external, 0) : voter_endpoints(config, directory->endpoints)) {
    managed_etcd::BackupSource source;
    HANSA_TRY(source.channel, runtime.channels()(endpoint));
    HANSA_TRY(source.maintenance, runtime.maintenance()(endpoint));
    if (external) source.prefix = external->prefix;
    if (directory) source.cluster = directory->cluster;
    taken = server::wait_for_result(ports.executor,
                                    managed_etcd::backup(ports.disk, ports.clock, std::move(source), file), stop);
    if (taken || taken.error().subject == Subject::file || taken.error().code == ErrorCode::cancelled) break;
  }
  if (!taken) return std::move(taken).error().with_context("failed to take a snapshot of etcd");
  return fmt::format("wrote the metadata up to revision {} to {} ({} bytes); the backup does not contain blobs",
                     taken->revision, file, taken->size);
}

}  // namespace hansa::bootstrap
