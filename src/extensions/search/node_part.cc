#include "extensions/search/node_part.h"

#include <atomic>
#include <vector>

#include "cluster/membership/heartbeat_monitor.h"
#include "extensions/search/index_copy.h"
#include "host/node/components.h"

namespace hansa::search {
namespace {

struct SearchPart final : node::Part {
  explicit SearchPart(io::Executor& executor) : scope(executor) {}
  void serve(cluster::PeerDispatch& dispatch) override {
    dispatch.on(std::string(copy_verb),
                [this](io::NodeId, io::PeerRequest request) { return serve_copy(std::move(request.arguments)); });
  }
  io::Task<Result<io::PeerResponse>> serve_copy(std::string arguments) const {
    if (!running) co_return make_error(ErrorCode::unavailable, "the search of the peer is not running");
    co_return co_await service->serve_copy(std::move(arguments));
  }
  io::Task<Result<void>> start() override {
    service = make();
    service->start(scope);
    running = true;
    co_return {};
  }
  io::Task<void> stop() override {
    running = false;
    co_await scope.close();
  }
  // Only now does the cursor of the index include the store's last commit.
  io::Task<void> close() override {
    if (service) co_await service->stop();
  }

  std::function<std::unique_ptr<Service>()> make;
  std::unique_ptr<Service> service;
  std::atomic<bool> running = false;  // Peers may call before start(), and on other threads.
  io::TaskScope scope;
};

// A node that has just started may have no heartbeats yet, so the silent members follow the responsive ones.
std::vector<io::NodeId> peers_to_copy_from(const registry::ClusterDependencies& group) {
  std::vector<io::NodeId> ids;
  for (const cluster::MemberState& member : group.members.members()) {
    if (member.id == group.members.self() || group.heartbeats.leaving(member.id)) continue;
    ids.insert(group.heartbeats.fresh(member.id) && !group.members.avoids(member.id) ? ids.begin() : ids.end(),
               member.id);
  }
  return ids;
}

std::unique_ptr<Service> make_service_of(node::Node& node, bool scans, std::function<void()> on_query_thread) {
  const node::Components& parts = node.components();
  Options options{.path = parts.options.root + "/search.db",
                  .secret = parts.lasting_secret,
                  .own_threads = parts.options.own_metadata_thread,
                  .on_query_thread = std::move(on_query_thread),
                  .scans = scans};
  if (parts.options.cluster) options.max_staleness = parts.options.cluster->max_staleness;
  Ports ports{node.metadata(), node.catalog(), parts.plane, parts.ports.disk, parts.ports.clock, parts.ports.log};
  if (parts.cluster) {
    ports.peers = &parts.cluster->peers;
    ports.list_peers = [group = *parts.cluster] { return peers_to_copy_from(group); };
  }
  return make_service(std::move(ports), std::move(options));
}

}  // namespace

void add_to(node::Options& options, bool scans, std::function<void()> on_query_thread) {
  options.prompt_pull_counts = true;
  options.parts.emplace_back([scans, on_query_thread](node::Node& node) {
    auto part = std::make_unique<SearchPart>(node.components().ports.executor);
    part->make = std::bind_front(make_service_of, std::ref(node), scans, on_query_thread);
    return part;
  });
}

Service& of(node::Node& node) {
  return *node::part_of<SearchPart>(node).service;
}

}  // namespace hansa::search
