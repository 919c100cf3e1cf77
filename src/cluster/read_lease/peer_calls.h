// The dependencies and the peer verbs of read leases. The verbs are private to this module.
//
//   lease.confirm   {revision} -> {boot}   The process `boot` answers from no older view under its lease any more.
//   lease.await     {revision} -> {boot}   The peer responds once the revision is stable.
//                                          It declines with ErrorCode::conflict if its view is behind.
//   lease.probe     {revision} -> {boot}   The peer responds once it has called lease.confirm on the caller.
#pragma once

#include <string>
#include <string_view>

#include "base/io/clock.h"
#include "base/io/executor.h"
#include "base/io/peer_network.h"
#include "base/io/random.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "cluster/membership/membership.h"
#include "cluster/read_lease/rules.h"

namespace hansa::read_lease {

// The dependencies of read leases, all of which must outlive them.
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
  std::string boot;            // Identifies this run of the node, and is never used again.
  bool on_commit_log = false;  // Otherwise the store is etcd.
};

inline constexpr std::string_view confirm_verb = "lease.confirm";
inline constexpr std::string_view await_verb = "lease.await";
inline constexpr std::string_view probe_verb = "lease.probe";

// Returns the boot nonce in the response. Fails with ErrorCode::timeout after `limit`.
io::Task<Result<std::string>> call_peer(const Ports& ports, std::string node, std::string_view verb, Revision revision,
                                        io::Duration limit);
// Fails with ErrorCode::invalid if the request is malformed.
Result<Revision> revision_in(const io::PeerRequest& request);
io::PeerResponse response_of(const std::string& boot);

}  // namespace hansa::read_lease
