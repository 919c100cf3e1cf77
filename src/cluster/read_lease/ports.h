// The dependencies of read leases, all of which must outlive them.
#pragma once

#include <string>

#include "base/io/clock.h"
#include "base/io/executor.h"
#include "base/io/peer_network.h"
#include "base/io/random.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "cluster/membership/membership.h"

namespace hansa::read_lease {

struct Ports {
  meta::MetadataStore& store;
  catalog::Catalog& catalog;
  io::Clock& clock;
  io::Random& random;
  io::Executor& executor;  // Runs the background tasks.
  Logger& log;
  // Both are null for a process that serves one command. It takes no lease, and waits until those of others expire.
  io::PeerNetwork* peers = nullptr;
  const cluster::Membership* members = nullptr;
  std::string node;
  std::string boot;  // Identifies this run of the node, and is never used again.
};

}  // namespace hansa::read_lease
