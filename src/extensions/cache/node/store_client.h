// StoreClient sends requests to the store nodes with the credential of this cache node, and fails over between them.
//
// Thread safety: all methods may be called concurrently on the loops of the HTTP client.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "extensions/cache/node/store_list.h"
#include "net/http/client/client.h"

namespace hansa::cache {

// How long a read waits for one store node while another could be asked. A store node may need
// auth::max_read_wait for its barrier and then blob::max_wait_before_header, and a full link adds to that.
inline constexpr io::Duration store_attempt_timeout = std::chrono::seconds(12);
// A request may take minutes, as when a mirror fetches a blob. It fails once its store node has answered nothing, not
// even a probe, for between one and two times this long.
inline constexpr io::Duration store_silence_timeout = std::chrono::seconds(5);

// Chooses the store node for a request.
struct StoreKey {
  std::string text;
  std::vector<Server> last = {};                 // See StoreList::order().
  std::optional<Server>* answered_by = nullptr;  // If set, it receives the node whose response is returned.
};

class StoreClient {
 public:
  // `http` and `stores` must outlive this object.
  StoreClient(http::Sender& http, StoreList& stores, std::string credential)
      : http_(http), stores_(stores), credential_(std::move(credential)) {}

  // Makes one attempt, and does not change the state of `store` in the list.
  io::Task<Result<http::ClientResponse>> send_to(Server store, http::ClientRequest request);
  // Sends `request` to the first store node in the order of `key`. After a failure, a read goes to the next one. A
  // write does so only if it cannot have taken effect.
  //
  // A status below 400 always comes from a store node that has accepted the credential. Fails with
  // ErrorCode::unauthenticated if the credential is refused, and otherwise with unavailable, cancelled or the error of
  // the request's body.
  io::Task<Result<http::ClientResponse>> send(StoreKey key, http::ClientRequest request,
                                              io::Duration attempt_timeout = store_attempt_timeout);
  io::Task<Result<http::ClientResponse>> send(std::string key, http::ClientRequest request,
                                              io::Duration attempt_timeout = store_attempt_timeout) {
    return send(StoreKey{.text = std::move(key)}, std::move(request), attempt_timeout);
  }
  // Tests whether `store` accepts this node, and notes the result in the list.
  io::Task<void> probe(Server store);
  bool reaches_any() const { return stores_.count_reachable() > 0; }

 private:
  // Like send_to(), but sets `silent` and fails with ErrorCode::timeout if the store node is silent.
  io::Task<Result<http::ClientResponse>> send_watched(Server store, http::ClientRequest request, bool& silent);

  http::Sender& http_;
  StoreList& stores_;
  const std::string credential_;
};

}  // namespace hansa::cache
