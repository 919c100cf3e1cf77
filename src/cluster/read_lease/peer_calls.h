// The peer verbs of read leases. Private to this module.
//
//   lease.confirm   {revision} -> {boot}   The process `boot` answers from no older view under its lease any more.
//   lease.await     {revision} -> {boot}   The peer responds once the revision is stable.
//   lease.probe     {revision} -> {boot}   The peer responds once it has called lease.confirm on the caller.
#pragma once

#include <string>
#include <string_view>

#include "cluster/read_lease/ports.h"
#include "cluster/read_lease/rules.h"

namespace hansa::read_lease {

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
