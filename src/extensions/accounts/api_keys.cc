#include "extensions/accounts/api_keys.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <span>
#include <utility>

#include "base/crypto/digest.h"
#include "base/io/wait.h"
#include "extensions/accounts/account_edit.h"
#include "extensions/accounts/bindings.h"
#include "extensions/accounts/stored.h"
#include "extensions/accounts/times.h"

namespace hansa::accounts {
namespace {

bool is_newer_use(const ApiKeyRecord& key, std::int64_t used_ms) {
  return key.last_used_ms == 0 || used_ms - key.last_used_ms >= io::milliseconds_in(last_use_precision);
}

// The comparison of each record keeps this from restoring a key that was revoked meanwhile.
Result<catalog::Plan> plan_store_uses(const catalog::Planning& planning,
                                      const std::map<std::string, std::int64_t>& uses) {
  meta::Commit commit = catalog::empty_commit(planning);
  for (const auto& [id, used_ms] : uses) {
    HANSA_TRY(auto key, catalog::find_for_update<ApiKeyRecord>(planning.view, keys::api_key(id), commit));
    if (!key || !is_newer_use(*key, used_ms)) continue;
    key->last_used_ms = used_ms;
    catalog::put_record(commit, keys::api_key(id), *key);
  }
  return catalog::plan_of(std::move(commit));
}

constexpr std::string_view secret_prefix = "zak_";
constexpr std::size_t key_secret_bytes = 16;

// Returns a version 4 UUID (RFC 9562, section 5.4).
std::string random_uuid(io::Random& random) {
  const std::string digits = random.hex(16);
  return digits.substr(0, 8) + "-" + digits.substr(8, 4) + "-4" + digits.substr(13, 3) + "-" + "89ab"[random.below(4)] +
         digits.substr(17, 3) + "-" + digits.substr(20);
}

Error refuse_key(ErrorCode code, std::string message) {
  return make_error(code, Subject::request, std::move(message));
}

Result<void> check_key_request(const KeyRequest& request, std::int64_t now_ms) {
  if (request.label.size() > max_label_bytes) {
    return refuse_key(ErrorCode::invalid, fmt::format("a label may have at most {} bytes", max_label_bytes));
  }
  if (request.expires_ms != 0 && request.expires_ms <= now_ms) {
    return refuse_key(ErrorCode::invalid, "the expiration date has already passed");
  }
  return ScopePolicy::check(request.scopes);
}

Error creator_revoked() {
  return refuse_key(ErrorCode::unauthenticated, "the credential of this request has been revoked");
}

Result<void> inherit_from_key(catalog::Snapshot& view, const std::string& parent_id, ApiKeyRecord& key) {
  HANSA_TRY(const auto parent, catalog::find_record<ApiKeyRecord>(view, keys::api_key(parent_id)));
  if (!parent) return creator_revoked();
  if (!parent->scopes.empty()) return refuse_key(ErrorCode::denied, "a key with scopes cannot create keys");
  if (key.expires_ms == 0) key.expires_ms = parent->expires_ms;
  if (parent->expires_ms != 0 && key.expires_ms > parent->expires_ms) {
    return refuse_key(ErrorCode::denied, "a key cannot create a key that expires later than itself");
  }
  key.parent = parent->id;
  key.origin = parent->origin;
  if (key.origin == local_origin) key.password_fingerprint = parent->password_fingerprint;
  return {};
}

Result<void> inherit_from_local_user(const AccountEdit& edit, const std::string& login_stamp, ApiKeyRecord& key) {
  HANSA_RETURN_IF_ERROR(edit.check_login_stamp(login_stamp));
  key.origin = local_origin;
  key.password_fingerprint = edit.record().enabled_local_user()->key_stamp;
  return {};
}

// Gives `key` the origin of its creator. The creator's session or key is read again, because the commit then conflicts
// with a concurrent revocation.
Result<void> inherit_from_creator(catalog::Snapshot& view, const KeyRequest& request, AccountEdit& edit,
                                  ApiKeyRecord& key) {
  const auth::Identity& creator = request.creator;
  if (creator.method == auth::Method::api_key) return inherit_from_key(view, creator.credential, key);
  if (creator.method == auth::Method::session) {
    HANSA_TRY(const auto session, catalog::find_record<SessionRecord>(view, keys::session(creator.credential)));
    if (!session) return creator_revoked();
    if (session->origin == local_origin) return inherit_from_local_user(edit, session->password_fingerprint, key);
    key.origin = session->origin;
    return {};
  }
  if (creator.method != auth::Method::htpasswd && creator.method != auth::Method::local &&
      creator.method != auth::Method::ldap) {
    return refuse_key(ErrorCode::denied,
                      "a certificate or a token cannot create a key, which would outlive it; log in with a password");
  }
  if (!request.login_stamp.empty()) return inherit_from_local_user(edit, request.login_stamp, key);
  key.origin = creator.method == auth::Method::ldap ? ldap_origin : htpasswd_origin;
  HANSA_RETURN_IF_ERROR(edit.check_subject(key.origin, request.subject));
  return edit.set_groups(key.origin, creator.groups);
}

Result<catalog::Plan> plan_import_keys(const catalog::Planning& planning, const std::string& user,
                                       const std::vector<std::string>& groups, std::span<const ApiKeyRecord> records,
                                       std::size_t& added) {
  added = 0;
  HANSA_TRY(auto edit, AccountEdit::begin(planning, user));
  if (!edit.has_groups(std::string(zot_origin)))
    HANSA_RETURN_IF_ERROR(edit.set_groups(std::string(zot_origin), groups));
  std::set<std::string> ids;
  for (ApiKeyRecord key : records) {
    HANSA_TRY(const meta::Revision same_hash, planning.view.mod_of(keys::key_hash(key.hash)));
    HANSA_TRY(const meta::Revision same_id, planning.view.mod_of(keys::api_key(key.id)));
    if (same_hash != 0 || same_id != 0 || !ids.insert(key.id).second) continue;
    if (edit.api_key_count() >= max_imported_keys_per_user) {
      return refuse_key(ErrorCode::too_many,
                        fmt::format("the user has more than {} API keys", max_imported_keys_per_user));
    }
    key.user = user;
    if (key.origin.empty()) key.origin = zot_origin;
    key.imported = true;
    if (key.origin == zot_origin) edit.set_unbound_since(io::unix_ms(planning.wall));
    HANSA_RETURN_IF_ERROR(edit.add(std::move(key)));
    ++added;
  }
  return std::move(edit).finish();
}

// `all` is oldest first, so a parent precedes its children.
std::vector<ApiKeyRecord> key_with_descendants(std::vector<ApiKeyRecord> all, const std::string& root) {
  std::set<std::string> ids = {root};
  std::vector<ApiKeyRecord> tree;
  for (ApiKeyRecord& key : all) {
    if (key.id != root && !ids.contains(key.parent)) continue;
    ids.insert(key.id);
    tree.push_back(std::move(key));
  }
  return tree;
}

}  // namespace

void KeyUsage::note(const ApiKeyRecord& key, std::int64_t now_ms) {
  if (!is_newer_use(key, now_ms)) return;
  const MutexLock guard(mutex_);
  pending_[key.id] = now_ms;
}

std::int64_t KeyUsage::last_use(const ApiKeyRecord& key) const {
  const MutexLock guard(mutex_);
  const auto found = pending_.find(key.id);
  return found == pending_.end() ? key.last_used_ms : std::max(key.last_used_ms, found->second);
}

KeyUsage::Times KeyUsage::next_batch() const {
  const MutexLock guard(mutex_);
  Times batch;
  for (auto use = pending_.begin(); use != pending_.end() && batch.size() < max_keys_per_edit; ++use)
    batch.insert(*use);
  return batch;
}

io::Task<Result<void>> KeyUsage::flush() {
  for (std::size_t stored = 0; stored < max_api_keys; stored += max_keys_per_edit) {
    const Times batch = next_batch();
    if (batch.empty()) break;
    catalog::Planner planner = [&](const catalog::Planning& planning) { return plan_store_uses(planning, batch); };
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner)));
    const MutexLock guard(mutex_);
    for (const auto& use : batch) pending_.erase(use.first);
  }
  co_return {};
}

bool is_api_key(std::string_view text) {
  return text.size() == secret_prefix.size() + 2 * key_secret_bytes && text.starts_with(secret_prefix) &&
         text.find_first_not_of("0123456789abcdef", secret_prefix.size()) == std::string_view::npos;
}

std::string hash_of_api_key(std::string_view key) {
  return crypto::sha256_hex(key.substr(secret_prefix.size()));
}

std::int64_t ApiKeys::expiry_of(const ApiKeyRecord& key) const {
  const std::int64_t limit_ms = io::milliseconds_in(max_lifetime_.load());
  if (limit_ms == 0) return key.expires_ms;
  return key.expires_ms == 0 ? key.created_ms + limit_ms : std::min(key.expires_ms, key.created_ms + limit_ms);
}

io::Task<Result<CreatedKey>> ApiKeys::create(KeyRequest request) {
  ApiKeyRecord draft;
  draft.created_ms = io::unix_ms(catalog_.wall_time());
  HANSA_CO_RETURN_IF_ERROR(check_key_request(request, draft.created_ms));
  CreatedKey created{.record = {}, .secret = std::string(secret_prefix) + random_.hex(key_secret_bytes)};
  draft.id = random_uuid(random_);
  draft.hash = hash_of_api_key(created.secret);
  draft.user = request.creator.user;
  draft.label = request.label;
  draft.user_agent = request.user_agent.substr(0, max_user_agent_bytes);
  draft.scopes = request.scopes;
  draft.password_fingerprint = request.password_fingerprint;
  draft.expires_ms = request.expires_ms;
  if (const std::int64_t latest_ms = expiry_of(draft); request.expires_ms > latest_ms) {
    co_return refuse_key(ErrorCode::invalid, "a key of this registry must expire by " + format_time(latest_ms));
  }
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    created.record = draft;
    HANSA_TRY(auto edit, AccountEdit::begin(planning, draft.user));
    HANSA_RETURN_IF_ERROR(inherit_from_creator(planning.view, request, edit, created.record));
    created.record.expires_ms = expiry_of(created.record);
    created.record.suspends_ms = suspension_time(edit.record(), created.record.origin);
    if (edit.api_key_count() >= max_api_keys_per_user) {
      return refuse_key(ErrorCode::too_many,
                        fmt::format("a user may have at most {} API keys; revoke one first", max_api_keys_per_user));
    }
    HANSA_RETURN_IF_ERROR(edit.add(created.record));
    return std::move(edit).finish();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner)));
  co_return created;
}

io::Task<Result<std::size_t>> ApiKeys::add_imported(std::string user, std::vector<std::string> groups,
                                                    std::vector<ApiKeyRecord> records) {
  const auto plan = [&](const catalog::Planning& planning, std::span<const ApiKeyRecord> batch, std::size_t& added) {
    return plan_import_keys(planning, user, groups, batch, added);
  };
  co_return co_await add_in_batches<ApiKeyRecord>(catalog_, records, max_keys_per_edit, plan);
}

io::Task<Result<Credential<ApiKeyRecord>>> ApiKeys::read_key(const registry::ReadPoint& point, std::string id) {
  using Found = Credential<ApiKeyRecord>;
  HANSA_CO_TRY(auto key, co_await reader_.read<ApiKeyRecord>(point, keys::api_key(id)));
  if (key == nullptr) co_return Found{};
  if (key->suspended) co_return Found{.refusal = "a restore has suspended it; see hansa auth enable"};
  if (const std::int64_t end_ms = expiry_of(*key); end_ms != 0 && io::unix_ms(catalog_.wall_time()) >= end_ms) {
    co_return Found{.refusal = "it has expired"};
  }
  HANSA_CO_TRY(auto owner, co_await reader_.read<UserRecord>(point, keys::user(key->user)));
  co_return owner == nullptr ? Found{} : Found{std::move(key), std::move(owner), point.passed()};
}

io::Task<Result<Credential<ApiKeyRecord>>> ApiKeys::find_by_secret(std::string_view secret, std::string client) {
  const std::string hash = hash_of_api_key(secret);
  const std::string link_key = keys::key_hash(hash);
  HANSA_CO_TRY(const registry::ReadPoint point, co_await reader_.begin(link_key, std::move(client)));
  HANSA_CO_TRY(const auto link, co_await reader_.read<KeyHashRecord>(point, link_key));
  if (link == nullptr) co_return Credential<ApiKeyRecord>{};
  HANSA_CO_TRY(auto found, co_await read_key(point, link->id));
  // The link of a revoked key may lead to a key that was imported later with the same id.
  if (found && found.record->hash != hash) co_return Credential<ApiKeyRecord>{};
  co_return found;
}

io::Task<Result<Credential<ApiKeyRecord>>> ApiKeys::find(std::string id, std::string client) {
  const std::string key = keys::api_key(id);
  HANSA_CO_TRY(const registry::ReadPoint point, co_await reader_.begin(key, std::move(client)));
  co_return co_await read_key(point, std::move(id));
}

void ApiKeys::note_use(const ApiKeyRecord& key) {
  usage_.note(key, io::unix_ms(catalog_.wall_time()));
}

io::Task<Result<Page<ApiKeyRecord>>> ApiKeys::list(ListQuery query) {
  HANSA_CO_TRY(auto page, co_await catalog_.read(catalog::Freshness::current,
                                                 list_records<ApiKeyRecord>(catalog_, std::move(query))));
  auto complete = [&](catalog::Snapshot& view) -> Result<void> {
    for (ApiKeyRecord& key : page.records) {
      HANSA_TRY(const auto owner, catalog::find_record<UserRecord>(view, keys::user(key.user)));
      key.suspends_ms = owner ? suspension_time(*owner, key.origin) : 0;
      key.expires_ms = expiry_of(key);
      key.last_used_ms = usage_.last_use(key);
    }
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.read(catalog::Freshness::local, io::Pool::metadata, std::move(complete)));
  co_return page;
}

io::Task<Result<std::vector<ApiKeyRecord>>> ApiKeys::revoke(std::string id, std::string user) {
  const auto find = [&](catalog::Snapshot& view) {
    return catalog::find_record<ApiKeyRecord>(view, keys::api_key(id));
  };
  HANSA_CO_TRY(const auto key, co_await catalog_.read(catalog::Freshness::current, catalog::callers_thread, find));
  if (key && (user.empty() || key->user == user)) co_return co_await revoke_tree(key->user, std::move(id));
  co_return refuse_key(ErrorCode::not_found, "there is no API key with this id");
}

io::Task<Result<std::vector<ApiKeyRecord>>> ApiKeys::revoke_all(std::string user) {
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
  co_return co_await revoke_tree(std::move(user), "");
}

// The newest keys go first, so that an interrupted revocation leaves no key without its parent and can be repeated.
io::Task<Result<std::vector<ApiKeyRecord>>> ApiKeys::revoke_tree(std::string user, std::string root) {
  std::vector<ApiKeyRecord> revoked;
  std::vector<ApiKeyRecord> batch;
  bool more = true;
  const catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(auto edit, AccountEdit::begin(planning, user));
    HANSA_TRY(batch, edit.api_keys());
    if (!root.empty()) batch = key_with_descendants(std::move(batch), root);
    more = batch.size() > max_keys_per_edit;
    if (more) batch.erase(batch.begin(), batch.end() - static_cast<std::ptrdiff_t>(max_keys_per_edit));
    for (const ApiKeyRecord& key : batch) edit.remove(key);
    return std::move(edit).finish();
  };
  // The bound ends the loop if a key creates new keys as fast as they are revoked.
  for (std::size_t round = 0; more && round < max_imported_keys_per_user; ++round) {
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(planner, catalog::Weight::heavy));
    revoked.insert(revoked.end(), batch.begin(), batch.end());
  }
  if (more) co_return refuse_key(ErrorCode::conflict, "new keys were created during the revocation; try again");
  co_return revoked;
}

}  // namespace hansa::accounts
