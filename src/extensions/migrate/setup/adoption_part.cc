#include "extensions/migrate/setup/adoption_part.h"

#include "extensions/migrate/adoption/adoption.h"
#include "host/node/components.h"

namespace hansa::server {
namespace {

adoption::Ports adoption_ports(node::Node& node) {
  const node::Components& parts = node.components();
  adoption::Ports ports{.store = node.metadata(),
                        .catalog = node.catalog(),
                        .log = parts.ports.log,
                        .stores = {},
                        .on_activity = parts.options.bucket->on_activity};
  for (const auto& [name, store] : parts.options.bucket->stores)
    ports.stores[name] = {parts.ports.stores.at(name), store.zot_prefix};
  return ports;
}

struct AdoptionPart final : node::Part {
  explicit AdoptionPart(node::Node& started) : node(started) {}
  io::Task<Result<void>> start() override { return adoption::adopt_at_start(adoption_ports(node)); }

  node::Node& node;
};

}  // namespace

void add_adoption(node::Options& options) {
  options.parts.emplace_back([](node::Node& node) { return std::make_unique<AdoptionPart>(node); });
}

io::Task<Result<std::string>> run_adoption(node::Node& node, AdoptionWork work) {
  if (!node.components().options.bucket)
    co_return make_error(ErrorCode::unsupported, Subject::request, "this command applies only to nodes on a bucket");
  const bool removes = work == AdoptionWork::remove_originals;
  HANSA_CO_TRY(const std::string alarm, co_await node.verify_metadata());
  if (!alarm.empty() && removes) {
    co_return make_error(ErrorCode::precondition, "nothing is deleted while the metadata has the alarm \"" + alarm +
                                                      "\"; check the images, then run hansa cluster clear-alarm");
  }
  auto task =
      removes ? adoption::remove_originals(adoption_ports(node)) : adoption::adopt_changes(adoption_ports(node));
  HANSA_CO_TRY(const auto outcome, co_await std::move(task));
  std::string text;
  for (const std::string& line : outcome.lines) text += (text.empty() ? "" : "\n") + line;
  if (!outcome.complete) co_return make_error(ErrorCode::precondition, std::move(text));
  co_return text;
}

}  // namespace hansa::server
