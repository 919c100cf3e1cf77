// Resolves the fields of the type Query for one request.
//
// A repository that the caller may not read gets exactly the answer of one that does not exist.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "base/io/task.h"
#include "base/result.h"
#include "extensions/search/api/signatures.h"
#include "extensions/search/graphql/operation.h"
#include "extensions/search/graphql/output.h"
#include "extensions/search/search.h"
#include "registry/auth/access.h"

namespace hansa::api::search {

// Thread safety: it belongs to one request. The arguments of the constructor must outlive it. `verifier` may be null.
class Queries {
 public:
  Queries(hansa::search::Search& search, trust::Verifier* verifier, const auth::Access& caller)
      : search_(search), caller_(caller), signatures_(verifier) {}

  // Opens one session for all `fields`, so that they share a barrier. If that fails, resolve() returns the error.
  io::Task<void> open(const std::vector<graphql::Field>& fields);
  // Resolves one of those fields. The result stays valid until the next call or until release(). The messages of
  // expected errors are meant for the client.
  io::Task<Result<graphql::Output>> resolve(const graphql::Field& field);
  // Completes the result of resolve() with the verdicts on signatures, if `field` asks for them.
  io::Task<Result<void>> verify_signatures(const graphql::Field& field);
  void release() { kept_.reset(); }
  // Returns true if results may lack something that was pushed before open().
  bool is_late() const { return session_ && !session_->is_current(); }
  std::vector<std::string> omissions() const { return session_ ? session_->omissions() : std::vector<std::string>(); }

 private:
  using Answer = io::Task<Result<graphql::Output>>;

  Answer list_repositories(const graphql::Field& field);
  Answer list_images(const graphql::Field& field);
  Answer list_tagged_images(const graphql::Field& field);
  Answer list_related(const graphql::Field& field);
  Answer list_affected(const graphql::Field& field);
  Answer vulnerabilities(const graphql::Field& field);
  Answer global_search(const graphql::Field& field);
  Answer repository(const graphql::Field& field);
  Answer expanded_repository(const graphql::Field& field);
  Answer image(const graphql::Field& field);
  Answer referrers(const graphql::Field& field);
  Answer catalog(const graphql::Field& field);

  // Stores the data that an Output refers to, in place of the previous data.
  template <class Data>
  const Data& keep(Data data);

  hansa::search::Search& search_;
  const auth::Access& caller_;
  std::unique_ptr<hansa::search::Session> session_;
  std::optional<Error> failure_;  // Why there is no session.
  std::shared_ptr<const void> kept_;
  SignatureVerdicts signatures_;  // Refers to `kept_`.
};

}  // namespace hansa::api::search
