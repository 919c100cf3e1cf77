#include "host/config/key_table.h"

#include <nlohmann/json.hpp>
#include <ranges>

#include "host/config/feature.h"
#include "host/config/units.h"
#include "host/config/value.h"

namespace hansa::config {
namespace {

constinit std::vector<const Feature*> installed_features;

// Runs the readers without a file. The settings and the problems of that run mean nothing.
std::deque<Key> collect_keys() {
  std::deque<Key> table;
  Problems problems;
  Config config;
  read_core(Keys(table, problems), config);
  for (const Feature* feature : features()) {
    const std::size_t first = table.size();
    feature->read(Keys(table, problems), config);
    for (std::size_t i = first; i < table.size(); ++i) table[i].feature = feature;
  }
  return table;
}

void insert(Schema& root, std::string_view path, const Key& key) {
  Schema* at = &root;
  while (true) {
    const std::size_t dot = path.find('.');
    const std::string name(path.substr(0, dot));
    auto& child = at->children[lower(name)];
    if (!child) child = std::make_unique<Schema>();
    child->name = name;
    at = child.get();
    if (dot == std::string_view::npos) break;
    path.remove_prefix(dot + 1);
  }
  at->key = &key;
}

nlohmann::ordered_json describe(const Schema& schema);

nlohmann::ordered_json object_of(const Schema& schema) {
  nlohmann::ordered_json out;
  out["type"] = "object";
  out["additionalProperties"] = false;
  for (const auto& [name, child] : schema.children) out["properties"][child->name] = describe(*child);
  return out;
}

nlohmann::ordered_json type_of(const Schema& schema) {
  switch (schema.key->type) {
    case Type::object:
    case Type::feature: return object_of(schema);
    case Type::map: {
      const auto any = schema.children.find("*");
      return {{"type", "object"}, {"additionalProperties", object_of(*any->second)}};
    }
    case Type::objects: return {{"type", "array"}, {"items", object_of(schema)}};
    case Type::free: return nlohmann::ordered_json::object();
    case Type::text: return {{"type", {"string", "number"}}};
    case Type::texts: return {{"type", {"array", "string"}}, {"items", {{"type", "string"}}}};
    case Type::boolean: return {{"type", {"boolean", "string"}}};
    case Type::integer: return {{"type", {"integer", "string"}}};
    case Type::number: return {{"type", {"number", "string"}}};
    case Type::duration: return {{"type", {"string", "integer"}}};
  }
  return nlohmann::ordered_json::object();
}

nlohmann::ordered_json describe(const Schema& schema) {
  auto out = type_of(schema);
  const Key& key = *schema.key;
  std::string help(key.help);
  if (!key.drivers.empty()) help += " (" + std::string(key.drivers) + ")";
  if (!help.empty()) out["description"] = help;
  if (key.state == State::reloaded) out["$comment"] = "A change needs no restart.";
  if (key.fallback.empty()) return out;
  const auto flag = key.type == Type::boolean ? parse_bool(key.fallback) : std::nullopt;
  const auto whole = key.type == Type::integer ? parse_integer(key.fallback) : std::nullopt;
  if (flag) {
    out["default"] = *flag;
  } else if (whole) {
    out["default"] = *whole;
  } else {
    out["default"] = std::string(key.fallback);
  }
  return out;
}

Schema make_schema() {
  Schema root;
  for (const Key* key : key_table()) insert(root, key->path, *key);
  return root;
}

}  // namespace

void install(std::vector<const Feature*> features) {
  installed_features = std::move(features);
}

std::span<const Feature* const> features() {
  return installed_features;
}

std::vector<const Key*> key_table() {
  static const std::deque<Key> table = collect_keys();
  std::vector<const Key*> keys;
  for (const Key& key : table) keys.push_back(&key);
  return keys;
}

const Schema* Schema::find_path(std::string_view path) const {
  const Schema* at = this;
  for (const auto part : std::views::split(path, '.')) {
    const auto child = at->children.find(lower(std::string_view(part)));
    if (child == at->children.end()) return nullptr;
    at = child->second.get();
  }
  return at;
}

const Schema& key_schema() {
  static const Schema schema = make_schema();
  return schema;
}

std::string print_json_schema() {
  nlohmann::ordered_json out;
  out["$schema"] = "http://json-schema.org/draft-07/schema#";
  out["title"] = "hansa configuration";
  out["$comment"] = "Keys are case-insensitive. A duration is a string such as \"1h30m\" or a number of nanoseconds.";
  out.update(object_of(key_schema()));
  return out.dump(2) + "\n";
}

}  // namespace hansa::config
