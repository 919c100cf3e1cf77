// Lets a transfer keep its progress while its origin restarts or cannot be reached.
#pragma once

#include <chrono>
#include <memory>

#include "base/io/clock.h"
#include "store/blob/fetch/origin.h"

namespace hansa::blob {

// How long a transfer waits for its origin, from the first failure at its offset.
inline constexpr io::Duration max_origin_outage = std::chrono::seconds(75);

// Returns an origin that tries `origin` again for max_origin_outage if that gives up with ErrorCode::unavailable. A
// transfer without bytes fails at once, because its client can still get a status code. So do wrong bytes and refusals.
std::unique_ptr<BlobOrigin> outlast_outages(std::unique_ptr<BlobOrigin> origin, io::Clock& clock);

}  // namespace hansa::blob
