// EventService connects `extensions.events` to the server. A reload can turn events on and off and change the sinks.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

#include "app/server/extension.h"
#include "extensions/events/dispatcher.h"
#include "extensions/events/outbox.h"
#include "extensions/events/settings.h"

namespace hansa::server {

// Fails if a file that a sink names cannot be read. Blocks.
Result<void> check_sink_files(const events::Settings& settings);

class EventService final : public Extension {
 public:
  explicit EventService(const ExtensionPorts& ports) : ports_(ports), outbox_(ports.node.catalog(), ports.log) {}

  // Returns the recorder for other extensions. It is valid before start().
  events::Recorder& recorder() { return outbox_; }

  Result<void> start(const config::Config& config) override;
  Result<void> reload(const config::Config& fresh) override;
  void add_metrics(metrics::Registry& registry) override;
  void stop() override;

 private:
  void start_delivery();

  const ExtensionPorts ports_;
  events::Outbox outbox_;
  events::Settings settings_;
  events::Statistics statistics_;
  std::atomic<std::size_t> measured_sinks_ = 0;  // The most sinks that have been configured at once.
  std::vector<std::unique_ptr<events::Sink>> sinks_;
  std::unique_ptr<events::Dispatcher> dispatcher_;  // Null while events are off.
};

}  // namespace hansa::server
