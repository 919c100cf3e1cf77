#include "extensions/sites/pairing/pairing.h"

#include <openssl/evp.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/crypto/base64.h"
#include "base/crypto/mac.h"
#include "catalog/records/activity_records.h"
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

// Makes `commit` depend on the record, and writes it if it has changed.
template <class Record>
Result<void> update_record(catalog::Snapshot& view, std::string_view key, const Record& before, const Record& after,
                           meta::Commit& commit) {
  if (catalog::encode(before) != catalog::encode(after)) catalog::put_record(commit, std::string(key), after);
  return catalog::compare_unchanged(view, key, commit);
}

// Marks the history as incomplete up to now. A standby records each change with its time of arrival and may receive
// several changes as one, so the history is exact only after the site begins to accept writes itself.
Result<void> restart_history(const catalog::Planning& planning, meta::Commit& commit) {
  const std::string key(catalog::activity_dropped_key);
  HANSA_TRY(auto stored, catalog::find_or_default<catalog::DroppedActivity>(planning.view, key));
  stored.record.until_ms = std::max(stored.record.until_ms, io::unix_ms(planning.wall));
  catalog::replace_record(commit, key, stored.mod, stored.record);
  return {};
}

Result<catalog::Plan> plan_pairing(const PairingChange& change, const catalog::Planning& planning) {
  HANSA_TRY(const auto stored, read_pairing(planning.view));
  const Pairing before = stored.value_or(Pairing());
  Pairing after = before;
  HANSA_RETURN_IF_ERROR(change(after));
  if (after.self.role == Role::primary && before.self.role != Role::primary)
    after.self.promoted_at = planning.view.revision();
  meta::Commit commit = catalog::empty_commit(planning);
  HANSA_RETURN_IF_ERROR(update_record(planning.view, group_key, before.group, after.group, commit));
  HANSA_RETURN_IF_ERROR(update_record(planning.view, self_key, before.self, after.self, commit));
  HANSA_RETURN_IF_ERROR(update_record(planning.view, progress_key, before.progress, after.progress, commit));
  if (after.group.id.empty()) {
    commit.puts.clear();
    if (stored) commit.deletes = {std::string(group_key), std::string(self_key), std::string(progress_key)};
  }
  if (before.self.follows() != (after.self.follows() && !after.group.id.empty())) {
    commit.puts.push_back(
        {.key = catalog::key_name::push_mirror_role_change, .value = catalog::encode_operation_id(commit.operation)});
  }
  if (stored && before.self.role != Role::primary && (after.self.role == Role::primary || after.group.id.empty()))
    HANSA_RETURN_IF_ERROR(restart_history(planning, commit));
  return catalog::plan_of(std::move(commit));
}

}  // namespace

std::string shared_secret(const Self& self, const Member& peer) {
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
  return bytes;
}

auto for_items(Is<Invitation> auto& invitation) {
  return std::tie(invitation.site, invitation.hash, invitation.expires_ms);
}

void for_fields(Is<Self> auto& self, auto field) {
  field("secret", self.secret);
  field("role", self.role);
  field("term", self.term);
  field("timeline", self.timeline);
  field.sparse("switchTo", self.switch_to);
  field.sparse("switchId", self.switch_id);
  field.sparse("ledTerm", self.led_term);
  field.sparse("promotedAt", self.promoted_at);
  field.sparse("invitations", self.invitations);
  field.sparse("unpairedBy", self.unpaired_by);
  field.sparse("newcomer", self.is_newcomer);
  field.sparse("backupAt", self.backup_ms);
}

constinit const catalog::Codec<Group> Group::codec = catalog::json::codec<Group>("paired sites");
constinit const catalog::Codec<Self> Self::codec = catalog::json::codec<Self>("site");
constinit const catalog::Codec<Progress> Progress::codec = catalog::json::codec<Progress>("progress of the site");

const Member* Group::find(std::string_view name) const {
  const auto found = std::ranges::find(members, name, &Member::name);
  return found == members.end() ? nullptr : &*found;
}

Result<std::optional<Pairing>> read_pairing(meta::Snapshot& view) {
  HANSA_TRY(auto group, catalog::find_record<Group>(view, group_key));
  if (!group) return std::nullopt;
  HANSA_TRY(auto self, catalog::find_or_default<Self>(view, self_key));
  HANSA_TRY(auto progress, catalog::find_or_default<Progress>(view, progress_key));
  return std::optional(Pairing{*std::move(group), std::move(self.record), std::move(progress.record)});
}

Result<Pairing> require_pairing(meta::Snapshot& view) {
  HANSA_TRY(auto pairing, read_pairing(view));
  if (pairing) return *std::move(pairing);
  return make_error(ErrorCode::wrong_state, Subject::request, "this site is not paired; see `hansa sites invite`");
}

io::Task<Result<void>> change_pairing(catalog::Catalog& catalog, PairingChange change) {
  HANSA_CO_TRY(const auto done, co_await catalog.submit(std::bind_front(plan_pairing, std::move(change))));
  if (done.changed) HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  co_return {};
}

std::string public_key_of(std::string_view secret) {
  std::string bytes(x25519_bytes, '\0');
  std::size_t size = bytes.size();
  const AgreementKey key = private_key_of(secret);
  if (!key || EVP_PKEY_get_raw_public_key(key.get(), octets_of(bytes), &size) != 1) return {};
  return crypto::base64url_encode(bytes);
}

}  // namespace hansa::sites
