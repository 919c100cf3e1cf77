// Permission checks and client identification, shared by the registry's services.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "catalog/catalog.h"
#include "catalog/records/activity_records.h"
#include "registry/registry.h"

namespace hansa::registry {

// Succeeds if the caller may perform `action` in the repository. Otherwise fails with ErrorCode::unauthenticated for an
// anonymous caller and with ErrorCode::denied for a user. A repository that is reserved for Hansa's own data is denied
// to every caller.
Result<void> require(const auth::Permissions& who, auth::Action action, const oci::RepositoryName& repository);

// Succeeds if the caller may push to the repository. Fails like require().
Result<void> require_push(const auth::Permissions& who, const oci::RepositoryName& repository);

// Says whether the configuration or a role in a namespace allowed a write. The permission is not checked again at the
// commit, because the digest has already fixed what is written. Only the deletion of the namespace must still stop the
// write, which catalog::Change::name_space ensures.
enum class AllowedBy : std::uint8_t { configuration, name_space };
AllowedBy allowed_by(const auth::Permissions& who, const oci::RepositoryName& repository);

// Returns the value for catalog::Change::name_space.
std::string allowing_namespace(const oci::RepositoryName& repository, AllowedBy allowed);

// Returns the key under which per-client quotas count a request: "user NAME", or "client ADDRESS" for an anonymous
// request. Returns an empty string if both are unknown.
std::string quota_key(std::string_view user, std::string_view address);

// Returns a short text that identifies the password, session or key of the caller, or empty text if it is anonymous.
std::string credential_of(const auth::Identity& caller);

// Returns the caller as the activity log names it. `address` tells the admin socket from a client.
catalog::Author author_of(const auth::Identity& caller, std::string_view address);
// Returns the author of a push or a delete.
catalog::Author author_of_write(const auth::Access& who);

}  // namespace hansa::registry
