// The sink that posts events in the binary content mode (CloudEvents HTTP Protocol Binding, section 3.1). It follows no
// redirect.
#pragma once

#include <memory>

#include "base/io/http_client.h"
#include "extensions/events/delivery.h"
#include "extensions/events/settings.h"

namespace hansa::events {

// `client` must use the sink's proxy.
std::unique_ptr<Sink> make_http_sink(SinkSettings settings, std::shared_ptr<io::HttpClient> client);

}  // namespace hansa::events
