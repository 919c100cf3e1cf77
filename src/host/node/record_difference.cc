#include "host/node/record_difference.h"

#include <fmt/core.h>

#include <set>

#include "base/json.h"
#include "base/strings.h"
#include "catalog/query/snapshot.h"
#include "catalog/records/key_names.h"
#include "catalog/records/record_kinds.h"

namespace hansa::node {
namespace {

std::string target_of_tag(const meta::KeyValue* record) {
  if (record == nullptr) return "absent";
  const auto tag = catalog::decode<catalog::TagRecord>(record->value);
  return tag ? tag->digest.text() : "unreadable";
}

// Any text in the record of a credential may be a hash of its secret, so only flags are shown unless `shows_all`.
std::string differing_fields(const Json& before, const Json& now, bool shows_all) {
  std::set<std::string> names;
  for (const Json* record : {&before, &now}) {
    if (!record->is_object()) return "its value";
    for (const auto& field : record->items()) names.insert(field.key());
  }
  names.erase("op");  // Every write has another operation id.
  const auto may_show = [&](const Json& value) { return shows_all || value.is_null() || value.is_boolean(); };
  const auto shown = [](const Json& value) { return value.is_null() ? "unset" : format_json(value); };
  std::string text;
  for (const std::string& name : names) {
    const Json& was = json_member(before, name);
    const Json& is = json_member(now, name);
    if (was == is) continue;
    strings::append_item(text, ", ", name);
    if (may_show(was) && may_show(is)) text += fmt::format(" (was {}, is {})", shown(was), shown(is));
  }
  return text;
}

}  // namespace

std::string describe_difference(const meta::KeyValue* before, const meta::KeyValue* now) {
  const std::string& key = (before != nullptr ? before : now)->key;
  if (key.starts_with(catalog::key_name::activity)) {
    return now == nullptr ? fmt::format("{} was {}", key, before->value) : "";
  }
  const catalog::RecordKind* const kind = catalog::kind_of_key(key);
  if (kind == nullptr || (kind->shared == catalog::Shared::no && kind->backup != catalog::InBackup::credential))
    return "";
  if (kind->shared == catalog::Shared::tag) {
    const std::string was = target_of_tag(before);
    const std::string is = target_of_tag(now);
    return was == is ? "" : fmt::format("{} was {}, is {}", key, was, is);
  }
  if (now == nullptr) return key + " was present, is absent";
  if (before == nullptr) return key + " was absent, is present";
  if (kind->shared == catalog::Shared::manifest) return "";  // The image is the same.
  const std::string fields =
      differing_fields(parse_json(before->value), parse_json(now->value), kind->shared == catalog::Shared::name_space);
  return fields.empty() ? "" : fmt::format("{} differs in {}", key, fields);
}

}  // namespace hansa::node
