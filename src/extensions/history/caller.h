// Who asks about the history, and what that caller may see.
//
// Thread safety: a Caller serves one request.
#pragma once

#include <functional>
#include <string>
#include <type_traits>

#include "base/io/wait.h"
#include "extensions/history/manager.h"

namespace hansa::history {

struct Caller {
  auth::Access access;
  bool admin = false;  // An administrator manages every scope, and may purge within the minimum time.
  // Returns the rights that the caller would have in a request with this method for this tag or digest, because an
  // access rule may have conditions on both. If it is null, they are those of `access`.
  std::function<io::Task<Result<auth::Access>>(std::string method, std::string reference)> access_for = nullptr;
};

// Returns true if the caller may read the repository and is logged in. An anonymous caller also needs the right to
// push, because the history names users and old digests.
bool sees_history(const Caller& caller, const oci::RepositoryName& repository);
// Fails with ErrorCode::denied unless sees_history() is true.
Result<void> require_history(const Caller& caller, const oci::RepositoryName& repository);
// Returns true for administrators and for the owners of `scope`.
Result<bool> manages(const Manager& manager, catalog::Snapshot& view, const Caller& caller, std::string_view scope);

}  // namespace hansa::history
