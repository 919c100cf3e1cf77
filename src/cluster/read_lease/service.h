// Read leases let a node answer reads from its view without a barrier, and make writes wait for such nodes instead. The
// scheme follows Megastore's coordinators and quorum leases (Moraru, Andersen and Kaminsky, SoCC 2014). See
// docs/design/read-leases.md.
//
// Every process that writes to a replicated store needs a Service, even if it takes no leases. The node calls:
//
//   open() -> serve() -> start() ... begin_shutdown() -> stop() -> destroy it, before the catalog
//
// Thread safety: call start() and stop() on Ports::executor. begin_shutdown() and statistics() are thread-safe.
#pragma once

#include <memory>

#include "cluster/peer_dispatch.h"
#include "cluster/read_lease/peer_calls.h"
#include "cluster/read_lease/settings.h"

namespace hansa::read_lease {

class Service {
 public:
  // Attaches the service to the catalog for as long as it exists. Fails if the view is unavailable.
  static Result<std::unique_ptr<Service>> open(Ports ports, Settings settings);
  virtual ~Service() = default;

  virtual void serve(cluster::PeerDispatch& dispatch) = 0;  // Registers the peer verbs.
  virtual void start() = 0;
  // Gives up the lease in the background, so that no writer waits for this node once it stops responding.
  virtual void begin_shutdown() = 0;
  // Gives up the lease and ends the background tasks. Must be awaited once, even without start().
  virtual io::Task<void> stop() = 0;
  virtual Statistics statistics() const = 0;
};

}  // namespace hansa::read_lease
