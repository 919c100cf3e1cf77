// The sink that publishes events to a NATS subject in the structured content mode (CloudEvents NATS Protocol Binding,
// section 3). An event counts as delivered once the server has answered a PING that followed it.
//
// libnats blocks, so the sink calls it on a thread of its own, which starts with the first event. The destructor waits
// for that thread, for at most a few seconds per server, and must not run on an event loop.
#pragma once

#include <memory>

#include "extensions/events/delivery.h"
#include "extensions/events/settings.h"

namespace hansa::events::nats {

std::unique_ptr<Sink> make_nats_sink(SinkSettings settings);

}  // namespace hansa::events::nats
