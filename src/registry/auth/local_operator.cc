#include "registry/auth/local_operator.h"

#include "registry/auth/audit.h"

namespace hansa::auth {
namespace {

class OperatorPolicy final : public AccessPolicy {
 public:
  bool allows(const Identity&, Action, const oci::RepositoryName&) const override { return true; }
  bool is_admin(const Identity&) const override { return true; }
  bool reads_everything(const Identity&) const override { return true; }
  Role role_in(const Identity&, std::string_view) const override { return Role::owner; }
};

class OperatorAuthenticator final : public Authenticator {
 public:
  io::Task<Result<Admission>> authenticate(const Credentials&) override { co_return local_operator(); }
  bool enabled() const override { return false; }
  std::string challenge(const Credentials&, Refusal) const override { return {}; }
  io::Task<Result<IssuedToken>> issue_token(const Admission&, std::vector<std::string>) override {
    co_return make_error(ErrorCode::unsupported, Subject::request, "the admin socket needs no token and issues none");
  }
};

}  // namespace

Admission local_operator() {
  Access access({}, std::make_shared<OperatorPolicy>());
  access.set_client(admin_socket_address);
  return {
      .access = std::move(access),
      .privileges = {
          .account = true, .metrics = true, .trusted_with_names = true, .status = true, .admin = true, .local = true}};
}

Authenticator& local_authenticator() {
  static OperatorAuthenticator stateless;
  return stateless;
}

}  // namespace hansa::auth
