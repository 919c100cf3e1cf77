#include "registry/cel/value.h"

#include <algorithm>
#include <array>

#include "base/bytes.h"
#include "base/json.h"
#include "registry/cel/compare.h"

namespace hansa::cel {
namespace {

constexpr std::size_t longest_utf8_sequence = 4;

std::string with_replacement_characters(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    std::size_t length = 1;
    while (length <= longest_utf8_sequence && !is_utf8(text.substr(0, length))) ++length;
    const bool valid = length <= longest_utf8_sequence;
    out += valid ? text.substr(0, length) : "\xEF\xBF\xBD";
    text.remove_prefix(valid ? length : 1);
  }
  return out;
}

bool is_key(const Value& value) {
  return value.is(Kind::boolean) || value.is(Kind::integer) || value.is(Kind::unsigned_integer) ||
         value.is(Kind::string);
}

bool key_precedes(const Value& a, const Value& b) {
  const auto order = compare(a, b);
  return order ? *order < 0 : a.kind() < b.kind();
}

Result<Value> converted_json(const Json& json, std::size_t depth) {
  if (json.is_boolean()) return Value::boolean(json.get<bool>());
  if (json.is_number()) return Value::real(json.get<double>());
  if (json.is_string()) return Value::string(json.get<std::string>());
  if (!json.is_structured()) return Value();
  if (depth == max_json_depth) return make_error(ErrorCode::invalid, "the JSON text is nested too deeply");
  if (json.is_array()) {
    List elements;
    for (const auto& element : json) {
      HANSA_TRY(elements.emplace_back(), converted_json(element, depth + 1));
    }
    return Value::list(std::move(elements));
  }
  std::vector<std::pair<std::string, Value>> fields;
  for (auto field = json.begin(); field != json.end(); ++field) {
    HANSA_TRY(Value value, converted_json(field.value(), depth + 1));
    fields.emplace_back(field.key(), std::move(value));
  }
  return Value::object(std::move(fields));
}

}  // namespace

std::string_view to_string(Kind kind) {
  static constexpr std::array names{"null_type", "bool",   "int",   "uint", "double", "timestamp",    "duration",
                                    "type",      "string", "bytes", "list", "map",    "optional_type"};
  return names.at(static_cast<std::size_t>(kind));
}

Value Value::string(std::string text) {
  if (!is_utf8(text)) text = with_replacement_characters(text);
  constexpr auto index = static_cast<std::size_t>(Kind::string);
  return Value(Data(std::in_place_index<index>, std::make_shared<const std::string>(std::move(text))));
}

Value Value::bytes(std::string data) {
  constexpr auto index = static_cast<std::size_t>(Kind::bytes);
  return Value(Data(std::in_place_index<index>, std::make_shared<const std::string>(std::move(data))));
}

Value Value::list(List elements) {
  return Value(Data(std::make_shared<const List>(std::move(elements))));
}

Value Value::strings(const std::vector<std::string>& texts) {
  List elements;
  for (const auto& text : texts) elements.push_back(string(text));
  return list(std::move(elements));
}

Value Value::map(Map entries) {
  return Value(Data(std::make_shared<const Map>(std::move(entries))));
}

Value Value::object(std::vector<std::pair<std::string, Value>> fields) {
  std::vector<Map::Entry> entries;
  entries.reserve(fields.size());
  for (auto& [name, value] : fields) entries.emplace_back(string(std::move(name)), std::move(value));
  return map(*Map::make(std::move(entries)));
}

Value Value::some(Value value) {
  return Value(Data(std::make_shared<const Value>(std::move(value))));
}

Value Value::none() {
  return Value(Data(std::shared_ptr<const Value>()));
}

const std::string& Value::text() const {
  if (is(Kind::bytes)) return *std::get<static_cast<std::size_t>(Kind::bytes)>(data_);
  return *std::get<static_cast<std::size_t>(Kind::string)>(data_);
}

const List& Value::elements() const {
  return *std::get<std::shared_ptr<const List>>(data_);
}

const Map& Value::entries() const {
  return *std::get<std::shared_ptr<const Map>>(data_);
}

const Value* Value::content() const {
  return std::get<std::shared_ptr<const Value>>(data_).get();
}

Result<Map> Map::make(std::vector<Entry> entries) {
  Map map;
  map.entries_.reserve(entries.size());
  for (Entry& entry : entries) {
    if (!is_key(entry.first)) {
      return make_error(ErrorCode::invalid,
                        "a map key cannot be of type " + std::string(to_string(entry.first.kind())));
    }
    const auto place = std::ranges::lower_bound(map.entries_, entry.first, key_precedes, &Entry::first);
    if (place != map.entries_.end() && !key_precedes(entry.first, place->first)) {
      *place = std::move(entry);
    } else {
      map.entries_.insert(place, std::move(entry));
    }
  }
  return map;
}

const Value* Map::find(const Value& key) const {
  const auto place = std::ranges::lower_bound(entries_, key, key_precedes, &Entry::first);
  if (place == entries_.end()) return nullptr;
  const auto order = compare(place->first, key);
  return order && *order == 0 ? &place->second : nullptr;
}

Result<Value> from_json(std::string_view json) {
  const auto parsed = parse_json(json);
  if (parsed.is_discarded()) return make_error(ErrorCode::invalid, "the JSON text is malformed");
  return converted_json(parsed, 0);
}

}  // namespace hansa::cel
