#include "extensions/accounts/descriptions.h"

#include "catalog/records/record_json.h"

namespace hansa::accounts {
namespace {

constexpr std::size_t descriptions_per_range = 500;

std::string text_in_description(const meta::KeyValue& stored) {
  return json_string(parse_json(stored.value), "text");
}

}  // namespace

void for_fields(Is<Description> auto& record, auto field) {
  field("text", record.text);
}

constinit const catalog::Codec<Description> Description::codec = catalog::json::codec<Description>("description");

Result<std::string> description_text(catalog::Snapshot& view, std::string_view repository) {
  HANSA_TRY(const auto stored, view.get(std::string(description_prefix).append(repository)));
  return stored != nullptr ? text_in_description(*stored) : std::string();
}

Result<std::vector<std::string>> find_described(catalog::Snapshot& view,
                                                const std::function<Result<bool>(std::string_view)>& matches) {
  std::vector<std::string> names;
  for (std::string after;;) {
    HANSA_TRY(const auto page, view.range(description_prefix, after, descriptions_per_range));
    for (const meta::KeyValue& stored : page) {
      HANSA_TRY(const bool wanted, matches(text_in_description(stored)));
      if (wanted) names.push_back(stored.key.substr(description_prefix.size()));
    }
    if (page.size() < descriptions_per_range) return names;
    after = page.back().key;
  }
}

}  // namespace hansa::accounts
