#include "host/bootstrap/cluster_join.h"

#include <utility>

#include "base/io/wait.h"
#include "cluster/join/join.h"
#include "host/bootstrap/cluster_settings.h"
#include "net/peer/http_peers.h"
#include "net/pki/files.h"

namespace hansa::bootstrap {
namespace {

constexpr io::Duration join_retry_delay = std::chrono::seconds(1);

// Makes one attempt. After a transient failure it sleeps, so that the caller can retry at once.
io::Task<void> try_join(http::Client* client, cluster::JoinUrl url, std::string request, Result<std::string>* out) {
  *out = co_await peer::call_join(*client, url.address, url.fingerprint, std::move(request));
  if (*out || out->error().code == ErrorCode::denied || out->error().code == ErrorCode::invalid) co_return;
  auto slept = co_await io::sleep_for(join_retry_delay);
  if (!slept) *out = std::move(slept).error();
}

}  // namespace

Result<bool> try_to_join(const ClusterEnvironment& environment, const config::Config& config, const std::string& node,
                         const cluster::JoinUrl& target, bool returning, const std::function<bool()>& stop) {
  HANSA_TRY(const std::string key, pki::make_key());
  cluster::JoinRequest request;
  request.token = target.token;
  request.node = node;
  request.returning = returning;
  HANSA_TRY(request.public_key, pki::public_key_of(key));
  request.hosts = hosts_of(config);
  request.peer = config.cluster.peer;
  request.url = config.cluster.url;
  request.etcd_host = etcd_settings(config, node).host;
  request.etcd_peer_port = config.cluster.managed.peer_port;
  HANSA_TRY(const auto client, http::Client::make(environment.loops, {}));
  Result<std::string> answer = make_error(ErrorCode::internal, "no answer");
  io::asio::run_until_stopped(environment.loops.executor(0), try_join(client.get(), target, encode(request), &answer),
                              stop);
  if (answer) {
    HANSA_TRY(const auto joined, cluster::decode_join_response(*answer));
    HANSA_RETURN_IF_ERROR(cluster::save_join_response(environment.disk, config.storage.root, joined, key));
    environment.log.info("joined the cluster", {{"cluster", joined.directory.cluster}, {"node", node}});
    return true;
  }
  if (answer.error().code == ErrorCode::cancelled) return std::move(answer).error();
  const bool final = answer.error().code == ErrorCode::denied || answer.error().code == ErrorCode::invalid;
  if (final) return std::move(answer).error().with_context("joining through " + target.address);
  environment.log.warn("failed to join the cluster; retrying",
                       {{"address", target.address}, {"error", answer.error().message}});
  return false;
}

Result<void> join_cluster(const ClusterEnvironment& environment, const config::Config& config, const std::string& node,
                          const std::string& url, bool returning, const std::function<bool()>& stop) {
  HANSA_TRY(const auto target, cluster::parse_join_url(url));
  while (true) {
    HANSA_TRY(const bool joined, try_to_join(environment, config, node, target, returning, stop));
    if (joined) return {};
  }
}

// Service files keep the join URL of the first start, even after `hansa cluster recover` has created a new cluster. An
// expired URL of another cluster is therefore not an error.
Result<void> check_joined(const ClusterEnvironment& environment, const config::Config& config, const std::string& url) {
  HANSA_TRY(const auto target, cluster::parse_join_url(url));
  const std::string& root = config.storage.root;
  HANSA_TRY(const auto ca, pki::read_file(environment.disk, pki::cluster_paths(root).ca));
  HANSA_TRY(const auto fingerprint, pki::ca_fingerprint(ca));
  if (target.fingerprint == fingerprint) return {};
  if (target.expiry <= environment.clock.wall()) {
    environment.log.warn("ignoring an expired join URL of another cluster", {{"address", target.address}});
    return {};
  }
  return make_error(ErrorCode::conflict, Subject::config,
                    "the join URL belongs to a different cluster than this machine. To stay in the current cluster, "
                    "start without the URL. To rejoin after a recovery, move " +
                        root + "/cluster and " + root +
                        "/etcd away first. To join an unrelated cluster, use an empty storage.rootDirectory");
}

}  // namespace hansa::bootstrap
