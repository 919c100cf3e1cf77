#include "extensions/sites/pairing/pairing.h"

#include <openssl/evp.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/crypto/base64.h"
#include "base/crypto/mac.h"
#include "base/strings.h"
#include "catalog/records/record_json.h"

namespace hansa::sites {
namespace {

constexpr std::size_t x25519_bytes = 32;
using AgreementKey = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;

unsigned char* octets_of(std::string& text) {
  return reinterpret_cast<unsigned char*>(text.data());
}

AgreementKey private_key_of(std::string_view secret) {
  std::string bytes = crypto::hmac_sha256(secret, "hansa site key");
  return {EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, nullptr, octets_of(bytes), bytes.size()), EVP_PKEY_free};
}

// Both sites compute the same password for one direction. It is empty if a key is missing or unusable.
std::string password_between(const Self& self, const Member& peer, const std::string& from, const std::string& to) {
  std::string bytes = crypto::base64url_decode(peer.public_key).value_or("");
  if (self.secret.empty() || bytes.size() != x25519_bytes) return {};
  const AgreementKey own = private_key_of(self.secret);
  const AgreementKey other(EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, nullptr, octets_of(bytes), bytes.size()),
                           EVP_PKEY_free);
  if (!own || !other) return {};
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> context(EVP_PKEY_CTX_new(own.get(), nullptr),
                                                                            EVP_PKEY_CTX_free);
  std::size_t size = bytes.size();
  if (!context || EVP_PKEY_derive_init(context.get()) != 1 ||
      EVP_PKEY_derive_set_peer(context.get(), other.get()) != 1 ||
      EVP_PKEY_derive(context.get(), octets_of(bytes), &size) != 1) {
    return {};
  }
  return std::string(site_password_prefix) + crypto::hmac_sha256_hex(bytes, from + " to " + to);
}

}  // namespace

auto for_items(Is<Invitation> auto& invitation) {
  return std::tie(invitation.site, invitation.hash, invitation.expires_ms);
}

void for_fields(Is<Self> auto& self, auto field) {
  field("secret", self.secret);
  field("copied", self.copied_ms);
  field.sparse("rolledBack", self.rolled_back);
  field.sparse("replaces", self.replaces);
  field.sparse("invitations", self.invitations);
}

constinit const catalog::Codec<Group> Group::codec = catalog::json::codec<Group>("paired sites");
constinit const catalog::Codec<Self> Self::codec = catalog::json::codec<Self>("site");

const Member* Group::find(std::string_view name) const {
  const auto found = std::ranges::find(members, name, &Member::name);
  return found == members.end() ? nullptr : &*found;
}

std::vector<Member> Pairing::peers() const {
  std::vector<Member> others = group.members;
  std::erase_if(others, [this](const Member& member) { return member.name == name(); });
  return others;
}

const Member* Pairing::find_by_url(std::string_view url) const {
  const auto found = std::ranges::find(group.members, strings::trim_end(url, "/"), &Member::url);
  return found == group.members.end() ? nullptr : find(found->name);
}

std::string Pairing::password_for(const Member& peer) const {
  return password_between(self, peer, name(), peer.name);
}

bool Pairing::accepts(std::string_view site, std::string_view password) const {
  const Member* const peer = find(site);
  return peer != nullptr && !password.empty() &&
         crypto::equal_in_constant_time(password, password_between(self, *peer, peer->name, name()));
}

Result<std::optional<Pairing>> read_pairing(meta::Snapshot& view) {
  HANSA_TRY(auto group, catalog::find_record<Group>(view, group_key));
  if (!group) return std::nullopt;
  HANSA_TRY(auto self, catalog::find_or_default<Self>(view, self_key));
  return std::optional(Pairing{*std::move(group), std::move(self.record)});
}

std::string public_key_of(std::string_view secret) {
  std::string bytes(x25519_bytes, '\0');
  std::size_t size = bytes.size();
  const AgreementKey key = private_key_of(secret);
  if (!key || EVP_PKEY_get_raw_public_key(key.get(), octets_of(bytes), &size) != 1) return {};
  return crypto::base64url_encode(bytes);
}

}  // namespace hansa::sites
