#include "extensions/accounts/descriptions.h"

#include "catalog/records/record_json.h"

namespace hansa::accounts {
namespace {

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

Result<std::vector<std::string>> find_described(catalog::Snapshot& view, std::string_view name_prefix,
                                                const std::function<Result<bool>(std::string_view)>& matches) {
  std::vector<std::string> names;
  const auto examine = [&](const meta::KeyValue& stored) -> Result<void> {
    HANSA_TRY(const bool wanted, matches(text_in_description(stored)));
    if (wanted) names.push_back(stored.key.substr(description_prefix.size()));
    return {};
  };
  HANSA_RETURN_IF_ERROR(catalog::for_each_value(view, std::string(description_prefix).append(name_prefix), examine));
  return names;
}

}  // namespace hansa::accounts
