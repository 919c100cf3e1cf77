// Resolves the fields of the type Query for one request.
//
// A repository that the caller may not read gets exactly the answer of one that does not exist.
#pragma once

#include <memory>

#include "auth/access.h"
#include "base/result.h"
#include "graphql/operation.h"
#include "graphql/output.h"
#include "io/task.h"
#include "search/search.h"

namespace hansa::api::search {

// Thread safety: it belongs to one request. `search` and `caller` must outlive it.
class Queries {
 public:
  Queries(hansa::search::Search& search, const auth::Access& caller) : search_(search), caller_(caller) {}

  // The result stays valid until the next call. The messages of expected errors are meant for the client.
  io::Task<Result<graphql::Output>> resolve(const graphql::Field& field);

 private:
  using Answer = io::Task<Result<graphql::Output>>;

  Answer list_repositories(const graphql::Field& field);
  Answer list_images(const graphql::Field& field);
  Answer list_related(const graphql::Field& field);
  Answer global_search(const graphql::Field& field);
  Answer repository(const graphql::Field& field);
  Answer expanded_repository(const graphql::Field& field);
  Answer image(const graphql::Field& field);
  Answer referrers(const graphql::Field& field);
  Answer catalog(const graphql::Field& field);

  // Opens the session on first use, so that all queries of a request share one barrier.
  io::Task<Result<void>> open_session();
  // Stores the data that an Output refers to, in place of the previous data.
  template <class Data>
  const Data& keep(Data data);

  hansa::search::Search& search_;
  const auth::Access& caller_;
  std::unique_ptr<hansa::search::Session> session_;
  std::shared_ptr<const void> kept_;
};

}  // namespace hansa::api::search
