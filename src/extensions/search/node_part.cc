#include "extensions/search/node_part.h"

#include "host/node/components.h"

namespace hansa::search {
namespace {

struct SearchPart final : node::Part {
  explicit SearchPart(io::Executor& executor) : scope(executor) {}
  io::Task<Result<void>> start() override {
    service = make();
    service->start(scope);
    co_return {};
  }
  io::Task<void> stop() override { co_await scope.close(); }
  // Only now does the cursor of the index include the store's last commit.
  io::Task<void> close() override {
    if (service) co_await service->stop();
  }

  std::function<std::unique_ptr<Service>()> make;
  std::unique_ptr<Service> service;
  io::TaskScope scope;
};

std::unique_ptr<Service> make_service_of(node::Node& node, bool scans, std::function<void()> on_query_thread) {
  const node::Components& parts = node.components();
  Options options{.path = parts.options.root + "/search.db",
                  .secret = parts.lasting_secret,
                  .own_threads = parts.options.own_metadata_thread,
                  .on_query_thread = std::move(on_query_thread),
                  .scans = scans};
  if (parts.options.cluster) options.max_staleness = parts.options.cluster->max_staleness;
  return make_service(
      {node.metadata(), node.catalog(), parts.plane, parts.ports.disk, parts.ports.clock, parts.ports.log},
      std::move(options));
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
