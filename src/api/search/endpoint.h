// The HTTP side of /v2/_zot/ext/search: decodes a GraphQL request, runs its queries and sends the response.
//
// As in zot, the status is 400 if the request cannot be decoded, 422 if the document is invalid, and otherwise 200,
// also if a query fails.
#pragma once

#include <memory>
#include <vector>

#include "api/route.h"
#include "graphql/operation.h"
#include "graphql/schema.h"
#include "search/search.h"

namespace hansa::api::search {

// Thread safety: immutable. `search` must outlive it.
class Endpoint {
 public:
  explicit Endpoint(hansa::search::Search& search);
  io::Task<Result<http::Response>> handle(Call& call) const;

 private:
  io::Task<Result<http::Response>> execute(Call& call, const graphql::Request& request,
                                           const std::vector<graphql::Field>& fields) const;

  hansa::search::Search& search_;
  std::unique_ptr<const graphql::Schema> schema_;
};

}  // namespace hansa::api::search
