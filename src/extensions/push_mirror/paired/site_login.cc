#include "extensions/push_mirror/paired/site_login.h"

#include "base/crypto/base64.h"
#include "registry/auth/actor.h"

namespace hansa::push_mirror {
namespace {

static_assert(auth::site_prefix == sites::site_user_prefix);

class SiteRights final : public auth::AccessPolicy {
 public:
  explicit SiteRights(bool deletes_manifest) : deletes_manifest_(deletes_manifest) {}
  bool allows(const auth::Identity&, auth::Action action, const oci::RepositoryName&) const override {
    return action != auth::Action::remove || deletes_manifest_;
  }
  bool is_admin(const auth::Identity&) const override { return false; }
  bool reads_everything(const auth::Identity&) const override { return true; }

 private:
  const bool deletes_manifest_;
};

}  // namespace

io::Task<auth::Verdict> SiteLogin::authenticate(const auth::Credentials& credentials) {
  const auto sent = auth::parse_basic(credentials.authorization.value_or(""));
  if (!sent || !sent->user.starts_with(auth::site_prefix) || !sent->password.starts_with(sites::site_password_prefix)) {
    co_return std::nullopt;
  }
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
  HANSA_CO_TRY(const auto pairing, pairing_in(catalog_));
  if (!pairing || !pairing->accepts(sent->user.substr(auth::site_prefix.size()), sent->password)) {
    co_return auth::unauthenticated_error("no paired site has this credential");
  }
  // Only the requests for a manifest have references, and only those pass the WriteGuard.
  const bool names_manifest = credentials.facts && !credentials.facts().references.empty();
  co_return auth::Login{.identity = {.user = sent->user, .groups = {}, .method = auth::Method::site},
                        .rights = auth::Rights::narrowed,
                        .policy = std::make_shared<SiteRights>(names_manifest)};
}

Result<std::optional<sites::Pairing>> pairing_in(catalog::Catalog& catalog) {
  HANSA_TRY(auto view, catalog.snapshot());
  return sites::read_pairing(view);
}

void use_site_credential(const sites::Pairing& pairing, const sites::Member& peer, upstream::Settings& connection) {
  const std::string login = std::string(auth::site_prefix) + pairing.name() + ":" + pairing.password_for(peer);
  connection.authorization = "Basic " + crypto::base64_encode(login);
  connection.authorities = peer.authorities;
}

}  // namespace hansa::push_mirror
