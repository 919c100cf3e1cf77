#include "extensions/accounts/node_part.h"

#include "host/node/components.h"

namespace hansa::accounts {
namespace {

std::optional<registry::ClusterPorts> cluster_ports_of(const node::Components& node) {
  if (!node.options.cluster) return std::nullopt;
  return registry::ClusterPorts{.max_staleness = node.options.cluster->max_staleness,
                                .peers = node.cluster ? &node.cluster->peers : nullptr,
                                .members = node.cluster ? &node.cluster->members : nullptr};
}

struct AccountsPart final : node::Part {
  explicit AccountsPart(node::Node& node)
      : accounts(std::in_place, node.catalog(), node.components().ports.random, node.secret(),
                 cluster_ports_of(node.components())) {}
  void serve(cluster::PeerDispatch& dispatch) override { accounts->serve(dispatch); }
  void release() override { accounts.reset(); }

  std::optional<Accounts> accounts;
};

}  // namespace

void add_to(node::Options& options) {
  options.parts.emplace_back([](node::Node& node) { return std::make_unique<AccountsPart>(node); });
}

Accounts& of(node::Node& node) {
  return *node::part_of<AccountsPart>(node).accounts;
}

}  // namespace hansa::accounts
