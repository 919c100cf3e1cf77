#include "extensions/migrate/zot/user_data.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "base/json.h"
#include "extensions/accounts/times.h"

namespace hansa::importer::zot {
namespace {

constexpr std::size_t key_hash_digits = 64;
constexpr std::size_t uuid_length = 36;
constexpr std::size_t max_shown_scope = 128;  // In bytes.

// DynamoDB items have the names of Go's fields, and JSON has those of their tags. Go writes null for an empty list.
template <class T>
T user_field(const nlohmann::json& object, const char* json_name, const char* go_name) {
  const auto found = object.contains(json_name) ? object.find(json_name) : object.find(go_name);
  return found == object.end() || found->is_null() ? T() : found->get<T>();
}

std::vector<std::string> user_list(const nlohmann::json& object, const char* name) {
  return user_field<std::vector<std::string>>(object, name, name);
}

std::optional<std::int64_t> key_time(const nlohmann::json& details, const char* json_name, const char* go_name) {
  return accounts::parse_time(user_field<std::string>(details, json_name, go_name));
}

bool consists_of(const std::string& text, std::size_t size, const char* characters) {
  return text.size() == size && text.find_first_not_of(characters) == std::string::npos;
}

void adopt_scopes(std::vector<std::string> scopes, accounts::ApiKeyRecord& key) {
  if (accounts::ScopePolicy::check(scopes)) {
    key.scopes = std::move(scopes);
    return;
  }
  key.scopes = {std::string(accounts::every_repository_scope)};
  scopes.resize(std::min(scopes.size(), accounts::max_scopes));
  for (const std::string& scope : scopes) key.zot_scopes.push_back(scope.substr(0, max_shown_scope));
}

Result<accounts::ApiKeyRecord> decode_api_key(const std::string& hash, const nlohmann::json& details) {
  accounts::ApiKeyRecord key;
  key.hash = hash;
  key.id = user_field<std::string>(details, "uuid", "UUID");
  const auto expires_ms = key_time(details, "expirationDate", "ExpirationDate");
  if (!consists_of(hash, key_hash_digits, "0123456789abcdef") ||
      !consists_of(key.id, uuid_length, "0123456789abcdef-") || !expires_ms) {
    return make_error(ErrorCode::corrupt, "an API key has a malformed hash, id or expiration date");
  }
  key.expires_ms = *expires_ms;
  key.created_ms = key_time(details, "createdAt", "CreatedAt").value_or(0);
  key.last_used_ms = key_time(details, "lastUsed", "LastUsed").value_or(0);
  key.label = user_field<std::string>(details, "label", "Label").substr(0, accounts::max_label_bytes);
  key.user_agent = user_field<std::string>(details, "creatorUa", "CreatorUA").substr(0, accounts::max_user_agent_bytes);
  adopt_scopes(user_field<std::vector<std::string>>(details, "scopes", "Scopes"), key);
  return key;
}

io::Task<Result<void>> import_user(accounts::Accounts& accounts, const Record& record, bool in_htpasswd,
                                   UserDataReport& report, Logger& log) {
  auto decoded = decode_user_data(record.value);
  if (!decoded) co_return make_error(ErrorCode::corrupt, Subject::request, decoded.error().message);
  UserData data = *std::move(decoded);
  if (in_htpasswd) {
    for (auto& key : data.api_keys) key.origin = accounts::htpasswd_origin;
  }
  if (std::max(data.marks.stars.size(), data.marks.bookmarks.size()) > accounts::max_marks_per_user) {
    log.warn("a user of zot has more stars or bookmarks than can be imported",
             {{"user", record.key}, {"limit", accounts::max_marks_per_user}});
  }
  const auto free_text = std::ranges::count_if(data.api_keys, [](const auto& key) { return !key.zot_scopes.empty(); });
  HANSA_CO_TRY(const std::size_t marks, co_await accounts.preferences().add(record.key, std::move(data.marks)));
  report.marks += marks;
  HANSA_CO_TRY(const std::size_t added,
               co_await accounts.api_keys().add_imported(record.key, std::move(data.groups), std::move(data.api_keys)));
  report.api_keys += added;
  if (added > 0 && free_text > 0) {
    log.warn("imported API keys whose scopes are free text; they reach all of their owner's repositories, as in zot",
             {{"user", record.key}, {"count", free_text}});
  }
  co_return {};
}

// The metadata store uses the same codes, for example when it is overloaded. The import must then be repeated.
bool concerns_one_user(const Error& error) {
  const ErrorCode code = error.code;
  return error.subject == Subject::request && (code == ErrorCode::corrupt || code == ErrorCode::invalid ||
                                               code == ErrorCode::too_large || code == ErrorCode::too_many);
}

Result<catalog::Plan> plan_import_marker(const catalog::Planning& planning, const std::string& key) {
  HANSA_TRY(const meta::Revision mod, planning.view.mod_of(key));
  if (mod != 0) return catalog::Plan{};
  return catalog::plan_replace(planning, key, 0, catalog::Marker{});
}

}  // namespace

Result<UserData> decode_user_data(std::string_view json) {
  try {
    const nlohmann::json record = parse_json(json);
    if (!record.is_object()) return make_error(ErrorCode::corrupt, "the record is not a JSON object");
    UserData data{
        .groups = user_list(record, "Groups"),
        .api_keys = {},
        .marks = {.stars = user_list(record, "StarredRepos"), .bookmarks = user_list(record, "BookmarkedRepos")}};
    for (const auto& [hash, details] : user_field<nlohmann::json::object_t>(record, "APIKeys", "APIKeys")) {
      HANSA_TRY(auto key, decode_api_key(hash, details));
      data.api_keys.push_back(std::move(key));
    }
    return data;
  } catch (const nlohmann::json::exception&) {
    return make_error(ErrorCode::corrupt, "the record is not JSON in zot's format");
  }
}

io::Task<Result<UserDataReport>> import_user_data(accounts::Accounts& accounts, RecordSource& source,
                                                  std::string source_id, std::set<std::string> htpasswd_users,
                                                  Logger& log) {
  const std::string marker = accounts::keys::import_marker(source_id);
  UserDataReport report;
  HANSA_CO_TRY(const meta::Revision imported_at, accounts.catalog().read(&catalog::Snapshot::mod_of, marker));
  if (imported_at != 0) co_return report;
  while (true) {
    HANSA_CO_TRY(const auto records, co_await source.next());
    if (records.empty()) break;
    for (const Record& record : records) {
      const auto imported = co_await import_user(accounts, record, htpasswd_users.contains(record.key), report, log);
      if (imported) continue;
      if (!concerns_one_user(imported.error())) co_return imported.error();
      ++report.skipped;
      log.warn("failed to import all data of one of zot's users",
               {{"user", record.key}, {"error", imported.error().message}});
    }
  }
  catalog::Planner finish = [&](const catalog::Planning& planning) { return plan_import_marker(planning, marker); };
  HANSA_CO_RETURN_IF_ERROR(co_await accounts.catalog().submit(std::move(finish)));
  co_return report;
}

}  // namespace hansa::importer::zot
