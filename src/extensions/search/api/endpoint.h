// The HTTP side of /v2/_zot/ext/search: decodes a GraphQL request, runs its queries and sends the response.
//
// As in zot, the status is 400 if the request cannot be decoded, 422 if the document is invalid, and otherwise 200,
// also if a query fails.
//
// Search shares no thread and no memory budget with pulls and pushes. Validating a document and writing a response run
// on the threads of the queries, and a request that finds no turn or no memory gets 429.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/io/semaphore.h"
#include "extensions/search/graphql/operation.h"
#include "extensions/search/graphql/schema.h"
#include "extensions/search/search.h"
#include "extensions/trust/verifier.h"
#include "host/api/body.h"
#include "host/api/route.h"

namespace hansa::api::search {

inline constexpr std::size_t request_memory = 32 * MiB;    // For all requests that are arriving, waiting or running.
inline constexpr std::size_t response_memory = 128 * MiB;  // For all large responses that have not been sent.
// A request needs a *turn* (Search::take_turn()) to run a query. One user, or one anonymous address, may hold or await
// this many turns. A further request of that caller waits up to max_wait_for_own_turns for one of them to end.
inline constexpr std::size_t max_turns_per_caller = 2;
inline constexpr io::Duration max_wait_for_own_turns = std::chrono::seconds(10);

// Thread safety: thread-safe. Its arguments must outlive it, and it must outlive its responses.
class Endpoint {
 public:
  Endpoint(hansa::search::Search& search, trust::Verifier* verifier);  // `verifier` may be null.
  io::Task<Result<http::Response>> handle(Call& call);

  // Other routes that query the index use these two, so that the same limits apply to them.
  struct Turn {
    io::PerClientSemaphore::Permit place;
    io::Semaphore::Permit shared;
  };
  io::Task<Result<Turn>> take_turn(const Call& call);
  // Responds with the JSON that `write` returns on a thread of the queries. REQUIRES: the request has a turn.
  io::Task<Result<http::Response>> respond(const Call& call, std::function<std::string()> write);

 private:
  io::Task<Result<http::Response>> execute(Call& call, const graphql::Request& request,
                                           const std::vector<graphql::Field>& fields);

  hansa::search::Search& search_;
  trust::Verifier* const verifier_;
  std::unique_ptr<const graphql::Schema> schema_;
  io::PerClientSemaphore places_{"search requests of this caller", max_turns_per_caller};
  BodyMemory requests_{request_memory};
  BodyMemory responses_{response_memory};
};

}  // namespace hansa::api::search
