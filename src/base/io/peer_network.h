// The interface for requests between cluster members. It carries blob data, forwarded upload requests and the entries
// of a commit log. The production implementation uses HTTP/1.1 and authenticates everything but the bodies. The
// simulated one delays, drops, duplicates and reorders messages.
//
// Each call is delivered at most once. If the response is lost, the call fails with ErrorCode::ambiguous. If the peer
// cannot be reached, it fails with ErrorCode::unavailable. An error of the peer's handler is returned to the caller.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/io/byte_source.h"
#include "base/io/task.h"
#include "base/result.h"
#include "base/strong.h"

namespace hansa::io {

using NodeId = Strong<struct NodeIdTag, std::string>;

struct PeerRequest {
  std::string verb;                  // A verb of the peer protocol, such as "blob.get".
  std::string arguments;             // Compact JSON.
  std::shared_ptr<ByteSource> body;  // Null if there is no body.
};

struct PeerResponse {
  std::string result;                // Compact JSON.
  std::shared_ptr<ByteSource> body;  // Null if there is no body.
  bool background = false;           // No client waits for the body, so pulls go first on a paced link.
};

class PeerNetwork {
 public:
  using Handler = std::function<Task<Result<PeerResponse>>(NodeId from, PeerRequest request)>;
  virtual ~PeerNetwork() = default;
  virtual Task<Result<PeerResponse>> call(NodeId to, PeerRequest request) = 0;
  // Sets the handler for incoming calls. Call it once, before the node registers with the cluster.
  virtual void serve(Handler handler) = 0;
};

}  // namespace hansa::io
