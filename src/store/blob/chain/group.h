// Group is the part of a distribution chain that differs between deployments: which nodes there are, and how a request
// reaches one of them. An object stands for one blob, and knows how to name it and how to prove the right to it.
//
// Thread safety: all methods may be called from any executor, also shortly after the transfer has ended.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "store/blob/chain/messages.h"

namespace hansa::chain {

class Group {
 public:
  virtual ~Group() = default;

  virtual std::string self() const = 0;  // The name by which the other nodes know this one. It is not empty.
  // Returns the nodes that come before this one as the blob's tracker, best first. It is empty on the blob's owner.
  virtual std::vector<std::string> trackers() = 0;
  // Has `node` pass the request to Chains::answer(), and limits the wait for the reply. A failure says nothing about
  // the origin. ErrorCode::not_found, precondition and too_many mean that the node works, but does not supply the
  // bytes.
  virtual io::Task<Result<Reply>> call(std::string node, Request request) = 0;
  // Returns true if this node should forward no bytes where another node can, because it is stopping or slow.
  virtual bool is_avoided() const { return false; }
  // Returns true if the rest of the transfer should come from the origin. It is asked often.
  virtual bool prefers_origin() { return false; }
  // These are called for the bytes that arrive and for each failure of another node, for the group's metrics.
  virtual void count_failure() {}
  virtual void count_received(std::size_t /*bytes*/, bool /*from_peer*/) {}
};

}  // namespace hansa::chain
