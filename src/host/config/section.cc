#include "host/config/section.h"

#include <fmt/core.h>

#include "base/assert.h"

namespace hansa::config {

const Value* Section::find(std::string_view key) const {
  schema_of(key);
  return value_ == nullptr ? nullptr : value_->find_path(key);
}

const Schema* Section::schema_of(std::string_view key) const {
  const Schema* schema = schema_->find_path(key);
  HANSA_ASSERT(schema != nullptr, "a check names a key that no row declares");
  return schema;
}

void Section::warn_unused(std::initializer_list<std::string_view> keys, const std::string& reason) const {
  for (const std::string_view key : keys) {
    if (has(key)) warn(key, "has no effect " + reason);
  }
}

Section Section::entry(std::string_view name) const {
  return {value_ == nullptr ? nullptr : value_->find(name), schema_of("*"), path_of(name), problems_};
}

std::vector<Section> Section::objects(std::string_view key) const {
  std::vector<Section> out;
  const Value* list = find(key);
  for (std::size_t i = 0; list != nullptr && i < list->items.size(); ++i) {
    out.push_back({&list->items[i], schema_of(key), fmt::format("{}[{}]", path_of(key), i), problems_});
  }
  return out;
}

}  // namespace hansa::config
