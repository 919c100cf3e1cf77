#include "extensions/trust/records.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/crypto/base64.h"
#include "base/json_fields.h"
#include "catalog/plan/record_writes.h"
#include "catalog/records/key_names.h"
#include "net/cloud/timestamp.h"

namespace hansa::trust {

// The store and the key itself have other forms in a record.
void for_fields(Is<Key> auto& key, auto field) {
  field("id", key.id);
  field("algorithm", key.algorithm);
  field("subject", key.subject);
  field("expires", key.expires);
  field("name", key.name);
  field("added_at", key.added_at);
  field("added_by", key.added_by);
  field("suspended", key.suspended);
}

namespace {

constexpr std::string_view removed_prefix = catalog::key_name::trust_removed;
constexpr std::string_view imported_prefix = catalog::key_name::trust_imported;
constexpr std::string_view version_key = catalog::key_name::trust_version;
constexpr int key_record_format = 1;

std::string path_of(std::string_view prefix, const Key& key) {
  return std::string(prefix).append(to_string(key.store)).append("/").append(key.id);
}

Json record_fields(const Key& key) {
  return with_fields({{"store", to_string(key.store)}, {"der", crypto::base64_encode(key.der)}}, key);
}

// Collects the writes of one commit. The version record stands in for the compares of all other keys.
class KeyCommit {
 public:
  explicit KeyCommit(const catalog::Planning& planning) : view_(planning.view) {
    commit_.operation = planning.operation;
  }

  // Keeps the fields that a later version has added to the record (H17).
  Result<void> put(std::string path, const Json& fields = Json::object()) {
    HANSA_TRY(const auto stored, view_.get(path));
    Json record = stored ? parse_json(stored->value) : Json();
    if (!record.is_object()) record = Json::object();
    record.update(fields);
    record["f"] = key_record_format;
    record["op"] = commit_.operation;
    commit_.puts.push_back({.key = std::move(path), .value = format_json(record)});
    return {};
  }
  void remove(std::string path) { commit_.deletes.push_back(std::move(path)); }

  Result<catalog::Plan> finish() {
    if (commit_.puts.empty()) return catalog::Plan{};
    HANSA_RETURN_IF_ERROR(catalog::compare_unchanged(view_, version_key, commit_));
    HANSA_RETURN_IF_ERROR(put(std::string(version_key)));
    return catalog::Plan{.commit = std::move(commit_), .supply = std::nullopt};
  }

 private:
  catalog::Snapshot& view_;
  meta::Commit commit_;
};

Error refused_change(std::string message) {
  return make_error(ErrorCode::invalid, Subject::request, std::move(message));
}

}  // namespace

std::optional<Key> decode_key(std::string_view value) {
  const Json json = parse_json(value);
  const auto store = parse_store(json_string(json, "store"));
  auto der = crypto::base64_decode(json_string(json, "der"));
  Key key;
  if (json_member(json, "f") != key_record_format || !store || !der || !read_fields(json, key, Strictness::lenient))
    return std::nullopt;
  key.store = *store;
  key.der = *std::move(der);
  return key;
}

Result<catalog::Plan> plan_suspension(const catalog::Planning& planning, const std::vector<Key>& keys) {
  KeyCommit commit(planning);
  for (const Key& key : keys) HANSA_RETURN_IF_ERROR(commit.put(path_of(key_prefix, key), record_fields(key)));
  return commit.finish();
}

Result<void> note_change(catalog::Snapshot& view, meta::Commit& commit) {
  const std::string key(version_key);
  HANSA_TRY(const auto version, catalog::find_for_update<catalog::Marker>(view, key, commit));
  catalog::put_record(commit, key, version.value_or(catalog::Marker{}));
  return {};
}

Result<std::string> read_keys_version(catalog::Snapshot& view) {
  HANSA_TRY(const auto stored, view.get(version_key));
  return stored ? std::move(stored->value) : std::string();
}

Result<std::vector<Key>> read_keys(catalog::Snapshot& view) {
  std::vector<Key> keys;
  const auto add = [&keys](const meta::KeyValue& record) -> Result<void> {
    if (auto key = decode_key(record.value)) keys.push_back(*std::move(key));
    return {};
  };
  HANSA_RETURN_IF_ERROR(catalog::for_each_value(view, key_prefix, add));
  return keys;
}

Result<bool> is_imported(catalog::Snapshot& view, std::string_view source) {
  return catalog::has_record(view, std::string(imported_prefix).append(source));
}

Result<catalog::Plan> plan_addition(const catalog::Planning& planning, const Addition& addition, KeyChanges& changes) {
  changes = {};
  HANSA_TRY(std::vector<Key> stored, read_keys(planning.view));
  KeyCommit commit(planning);
  for (Key key : addition.keys) {
    const auto same =
        std::ranges::find_if(stored, [&](const Key& k) { return k.store == key.store && k.id == key.id; });
    if (same != stored.end()) {
      const bool renames = !addition.name.empty() && addition.name != same->name;
      if (renames) same->name = addition.name;
      const bool resumes = !addition.is_import && std::exchange(same->suspended, false);
      if (renames || resumes) HANSA_RETURN_IF_ERROR(commit.put(path_of(key_prefix, key), record_fields(*same)));
      (resumes ? changes.added : (renames ? changes.renamed : changes.kept)).push_back(*same);
      continue;
    }
    HANSA_TRY(const meta::Revision removed, planning.view.mod_of(path_of(removed_prefix, key)));
    if (removed != 0 && addition.is_import) continue;
    if (std::cmp_greater_equal(std::ranges::count(stored, key.store, &Key::store), max_keys_per_store)) {
      return refused_change(fmt::format("the store {} may have {} entries; remove those that are no longer needed",
                                        to_string(key.store), max_keys_per_store));
    }
    key.name = addition.name.empty() ? key.id.substr(0, short_id_digits) : addition.name;
    key.added_at = cloud::format_rfc3339(planning.wall);
    key.added_by = addition.by;
    HANSA_RETURN_IF_ERROR(commit.put(path_of(key_prefix, key), record_fields(key)));
    if (removed != 0) commit.remove(path_of(removed_prefix, key));
    stored.push_back(key);
    changes.added.push_back(std::move(key));
  }
  return commit.finish();
}

Result<catalog::Plan> plan_removal(const catalog::Planning& planning, std::string_view id, std::optional<Store> store,
                                   std::vector<Key>& removed) {
  if (id.size() < short_id_digits) {
    return refused_change(fmt::format("give the id of the key, or at least its first {} digits", short_id_digits));
  }
  HANSA_TRY(removed, read_keys(planning.view));
  std::erase_if(removed,
                [&](const Key& key) { return !key.id.starts_with(id) || key.store != store.value_or(key.store); });
  if (removed.empty()) return make_error(ErrorCode::not_found, Subject::request, "no stored key has this id");
  KeyCommit commit(planning);
  for (const Key& key : removed) {
    if (key.id != removed.front().id) return refused_change("several ids start like this; give the whole id");
    commit.remove(path_of(key_prefix, key));
    HANSA_RETURN_IF_ERROR(commit.put(path_of(removed_prefix, key)));
  }
  return commit.finish();
}

Result<catalog::Plan> plan_imported(const catalog::Planning& planning, std::string_view source) {
  KeyCommit commit(planning);
  HANSA_RETURN_IF_ERROR(commit.put(std::string(imported_prefix).append(source)));
  return commit.finish();
}

}  // namespace hansa::trust
