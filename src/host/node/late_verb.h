// LateVerb is a verb of the peer protocol that belongs to a feature outside the node. The node serves its peers before
// such a feature starts, and until then the verb fails with ErrorCode::unavailable.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <string>
#include <utility>

#include "base/io/peer_network.h"

namespace hansa::node {

class LateVerb {
 public:
  explicit LateVerb(std::string name) : name_(std::move(name)) {}
  const std::string& name() const { return name_; }

  // Call it at most once. The handler must stay usable until the node has stopped.
  void set(io::PeerNetwork::Handler handler) {
    handler_ = std::move(handler);
    is_set_ = true;
  }

  io::Task<Result<io::PeerResponse>> handle(io::NodeId from, io::PeerRequest request) const {
    if (!is_set_) co_return make_error(ErrorCode::unavailable, "this member does not serve " + name_ + " yet");
    co_return co_await handler_(std::move(from), std::move(request));
  }

 private:
  const std::string name_;
  io::PeerNetwork::Handler handler_;  // Written once, before is_set_.
  std::atomic<bool> is_set_ = false;
};

}  // namespace hansa::node
