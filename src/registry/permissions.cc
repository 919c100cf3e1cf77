#include "registry/permissions.h"

#include <fmt/core.h>

#include <utility>

#include "base/oci/digest.h"
#include "catalog/internal_repository.h"
#include "registry/auth/audit.h"

namespace hansa::registry {
namespace {

Error permission_error(const auth::Permissions& who, std::string_view action, const oci::RepositoryName& repository) {
  const std::string what = "\"" + std::string(action) + "\" in the repository " + repository.text();
  if (who.identity().anonymous()) {
    return make_error(ErrorCode::unauthenticated, Subject::repository, "log in: " + what + " requires authentication");
  }
  return make_error(ErrorCode::denied, Subject::repository,
                    "the user \"" + who.identity().user + "\" lacks the permission " + what);
}

Error reserved_name_error(const oci::RepositoryName& repository) {
  return make_error(ErrorCode::denied, Subject::repository,
                    "the repository " + repository.text() + " is reserved for Hansa's own data; use another name");
}

}  // namespace

Result<void> require(const auth::Permissions& who, auth::Action action, const oci::RepositoryName& repository) {
  if (catalog::is_internal(repository)) return reserved_name_error(repository);
  if (who.may(action, repository)) return {};
  return permission_error(who, auth::to_string(action), repository);
}

Result<void> require_push(const auth::Permissions& who, const oci::RepositoryName& repository) {
  if (catalog::is_internal(repository)) return reserved_name_error(repository);
  if (who.may_push(repository)) return {};
  return permission_error(who, auth::to_string(auth::Action::create), repository);
}

AllowedBy allowed_by(const auth::Permissions& who, const oci::RepositoryName& repository) {
  return who.policy()->has_namespace(auth::namespace_of(repository)) ? AllowedBy::name_space : AllowedBy::configuration;
}

std::string allowing_namespace(const oci::RepositoryName& repository, AllowedBy allowed) {
  return allowed == AllowedBy::name_space ? std::string(auth::namespace_of(repository)) : std::string();
}

std::string quota_key(std::string_view user, std::string_view address) {
  if (!user.empty()) return "user " + std::string(user);
  return address.empty() ? std::string() : "client " + std::string(address);
}

catalog::Author author_of(const auth::Identity& caller, std::string_view address) {
  if (address == auth::admin_socket_address) return {.method = "command_line"};
  return {.user = caller.user, .method = std::string(auth::to_string(caller.method)), .credential = caller.credential};
}

catalog::Author author_of_write(const auth::Access& who) {
  catalog::Author author = author_of(who.identity(), who.client());
  if (who.options.origin) author.relayed = who.options.origin->relayed;
  return author;
}

std::string credential_of(const auth::Identity& caller) {
  constexpr std::size_t digits = 24;
  if (caller.anonymous()) return {};
  const std::string all = fmt::format("{} {} {}", std::to_underlying(caller.method), caller.credential, caller.user);
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(all)).hex().substr(0, digits);
}

}  // namespace hansa::registry
