// Carries the messages of a distribution chain between the members of a cluster, as the arguments and the result of a
// peer verb. The peer protocol authenticates the sender, so only members can report.
//
// Thread safety: the functions may be called from any executor.
#pragma once

#include <memory>
#include <string>

#include "base/io/peer_deadline.h"
#include "base/io/peer_network.h"
#include "base/io/peer_records.h"
#include "store/blob/chain/messages.h"

namespace hansa::chain {

// Converts the reply of Chains::answer() to `request`. REQUIRES: it has no Reply::origin_error.
io::PeerResponse to_peer_response(Reply reply, const Request& request);
// Fails with ErrorCode::invalid if the result is malformed.
Result<Reply> from_peer_response(io::PeerResponse response);

// Implements Group::call(). `arguments` contains the Request. `records` must outlive the body of the reply. The
// member has `at_least` to reply, in addition to max_answer_wait. See base/io/peer_deadline.h.
io::Task<Result<Reply>> call_member(io::PeerNetwork& network, const io::PeerRecords& records, io::NodeId member,
                                    std::string verb, std::string arguments, io::Duration at_least = io::min_peer_wait);

// Returns a body that fails once its sender has stalled or has become slow, so that the caller
// resumes at another source. It delivers some bytes before it fails for slowness, because a transfer that makes
// progress returns to the same member if no other has the blob.
std::shared_ptr<io::ByteSource> watch_member(const io::PeerRecords& records, io::NodeId member,
                                             std::shared_ptr<io::ByteSource> body);

}  // namespace hansa::chain
