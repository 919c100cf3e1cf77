#include "extensions/search/graphql/value.h"

#include <algorithm>
#include <charconv>

namespace hansa::graphql {

const Value* Value::find(std::string_view member) const {
  const auto found = std::ranges::find(items, member, &Value::name);
  return found == items.end() ? nullptr : &*found;
}

const Value& Value::operator[](std::string_view member) const {
  static const Value absent;
  const Value* found = find(member);
  return found != nullptr ? *found : absent;
}

std::optional<bool> Value::boolean() const {
  if (kind != Kind::boolean) return std::nullopt;
  return text == "true";
}

std::optional<std::int32_t> Value::integer() const {
  if (kind != Kind::integer) return std::nullopt;
  std::int32_t number = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), number).ec != std::errc()) return std::nullopt;
  return number;
}

std::size_t memory_of(const Value& value) {
  std::size_t bytes = sizeof(Value) + value.text.size() + value.name.size();
  for (const Value& item : value.items) bytes += memory_of(item);
  return bytes;
}

bool same_value(const Value& left, const Value& right) {
  if (left.kind != right.kind || left.text != right.text || left.items.size() != right.items.size()) return false;
  if (left.kind != Value::Kind::object) return std::ranges::equal(left.items, right.items, same_value);
  return std::ranges::all_of(left.items, [&](const Value& member) {
    const Value* other = right.find(member.name);
    return other != nullptr && same_value(member, *other);
  });
}

}  // namespace hansa::graphql
