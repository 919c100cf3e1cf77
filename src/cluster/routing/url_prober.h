// The interface for asking a member's client URL which member answers there, and whether that member is ready.
//
// Thread safety: call from an executor's thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/io/task.h"
#include "base/result.h"

namespace hansa::cluster {

struct ProbeAnswer {
  int status = 0;    // The HTTP status of /readyz.
  std::string node;  // The id of the member that answered. Empty if the response names none.
};

enum class ProbeConnection : std::uint8_t {
  pooled,  // An existing connection may be used, so that the probe takes one round trip.
  fresh,   // The name is resolved and a connection is opened, as a redirected client would do.
};

class UrlProber {
 public:
  virtual ~UrlProber() = default;
  // Returns the response, whatever its status. Fails with the reason if there is none within a bounded time.
  virtual io::Task<Result<ProbeAnswer>> probe(std::string url, ProbeConnection connection) = 0;
};

}  // namespace hansa::cluster
