#include "base/json.h"

namespace hansa {
namespace {

// Measures the text before anything is allocated. An empty list or object counts as one value. The result for
// malformed text does not matter, because the parser stops at the first error.
bool is_within(std::string_view text, JsonLimits limits) {
  std::size_t depth = 0;
  std::size_t values = 0;
  bool in_string = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"') {
      in_string = !in_string;
    } else if (in_string) {
      if (c == '\\') ++at;
    } else if (c == '[' || c == '{') {
      if (++depth > limits.depth || ++values > limits.values) return false;
    } else if (c == ']' || c == '}') {
      if (depth-- == 0) return false;
    } else if (c == ',') {
      if (++values > limits.values) return false;
    }
  }
  return true;
}

}  // namespace

Json parse_json(std::string_view text, JsonLimits limits) {
  if (!is_within(text, limits)) return Json(Json::value_t::discarded);
  return Json::parse(text, nullptr, /*allow_exceptions=*/false);
}

std::string format_json(const Json& value) {
  return value.dump(-1, ' ', false, Json::error_handler_t::replace);
}

std::string format_json_file(const Json& value) {
  return value.dump(1, ' ', false, Json::error_handler_t::replace) + "\n";
}

const Json& json_member(const Json& object, std::string_view name) {
  static const Json absent;
  const auto found = object.find(name);
  return found == object.end() ? absent : *found;
}

std::optional<std::string> find_json_string(const Json& object, std::string_view name) {
  const Json& value = json_member(object, name);
  return value.is_string() ? std::optional(value.get<std::string>()) : std::nullopt;
}

std::optional<std::uint64_t> find_json_number(const Json& object, std::string_view name) {
  const Json& value = json_member(object, name);
  return value.is_number_unsigned() ? std::optional(value.get<std::uint64_t>()) : std::nullopt;
}

std::string json_string(const Json& object, std::string_view name) {
  return find_json_string(object, name).value_or("");
}

std::uint64_t json_number(const Json& object, std::string_view name) {
  return find_json_number(object, name).value_or(0);
}

bool json_flag(const Json& object, std::string_view name) {
  return json_member(object, name) == true;
}

std::string json_text(const Json& object, std::string_view name) {
  const Json& value = json_member(object, name);
  return value.is_number_integer() ? value.dump() : json_string(object, name);
}

std::vector<std::string> json_strings(const Json& object, std::string_view name) {
  std::vector<std::string> strings;
  for (const Json& item : json_member(object, name)) {
    if (item.is_string()) strings.push_back(item.get<std::string>());
  }
  return strings;
}

}  // namespace hansa
