#include "host/config/key_values.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "base/crypto/digest.h"
#include "host/config/key_table.h"
#include "host/config/units.h"

namespace hansa::config {
namespace {

std::string normal_form(std::string_view text, Type type) {
  if (type == Type::integer) {
    if (const auto number = parse_integer(text)) return std::to_string(*number);
  } else if (type == Type::duration) {
    if (const auto duration = parse_duration(text)) return format_duration(*duration);
  }
  return std::string(text);
}

std::optional<Value> strip_value(const Value& value, const Schema& schema);

Value strip_fields(const Value& object, const Schema& schema) {
  Value out{.kind = Value::Kind::map, .text = {}, .items = {}, .fields = {}};
  for (const auto& [name, field] : object.fields) {
    if (auto kept = strip_value(field, *schema.children.at(lower(name))))
      out.fields.push_back({name, *std::move(kept)});
  }
  return out;
}

// Returns nullopt if omitting the value would mean the same.
std::optional<Value> strip_value(const Value& value, const Schema& schema) {
  const Key& key = *schema.key;
  Value out{.kind = value.kind, .text = {}, .items = {}, .fields = {}};
  switch (key.type) {
    case Type::feature: return strip_fields(value, schema);
    case Type::free: return value;
    case Type::object: out = strip_fields(value, schema); break;
    case Type::map:
      for (const auto& [name, entry] : value.fields) {
        out.fields.push_back({name, strip_fields(entry, *schema.children.at("*"))});
      }
      break;
    case Type::objects:
      for (const Value& item : value.items) out.items.push_back(strip_fields(item, schema));
      break;
    case Type::texts:
      if (key.fallback.empty() || value.items.size() != 1 || value.items[0].text != key.fallback) out = value;
      break;
    default:
      out.text = normal_form(value.text, key.type);
      if (out.text != normal_form(key.fallback, key.type)) return out;
  }
  if (out.fields.empty() && out.items.empty()) return std::nullopt;
  return out;
}

bool is_turned_off(const Value& section) {
  const Value* enable = section.find("enable");
  return enable != nullptr && enable->text == "false";
}

void collect_value(const Value& value, const Schema& schema, const std::string& path, bool reloaded, KeyValues& out);

void collect_fields(const Value& object, const Schema& schema, const std::string& prefix, bool reloaded,
                    KeyValues& out) {
  for (const auto& [name, field] : object.fields) {
    collect_value(field, *schema.children.at(lower(name)), prefix + name, reloaded, out);
  }
}

void collect_value(const Value& value, const Schema& schema, const std::string& path, bool reloaded, KeyValues& out) {
  const Key& key = *schema.key;
  if (key.state == State::accepted || key.state == State::ignored) return;
  reloaded = reloaded || key.state == State::reloaded;
  Fingerprints& values = reloaded ? out.reloaded : out.fixed;
  const auto collect_section = [&](const Value& section, const Schema& keys, const std::string& at) {
    values[at] = "present";
    collect_fields(section, keys, at + ".", reloaded, out);
  };
  // The scrub is the only feature that also runs without its section.
  if (key.type != Type::free && is_turned_off(value) && path != "extensions.scrub") return;
  switch (key.type) {
    case Type::object: collect_fields(value, schema, path + ".", reloaded, out); break;
    case Type::feature: collect_section(value, schema, path); break;
    case Type::map:
      for (const auto& [name, entry] : value.fields)
        collect_section(entry, *schema.children.at("*"), path + "." + name);
      break;
    case Type::objects:
      for (std::size_t i = 0; i < value.items.size(); ++i) {
        collect_section(value.items[i], schema, fmt::format("{}[{}]", path, i));
      }
      break;
    default: values[path] = crypto::sha256_hex(canonical_text(value));
  }
}

}  // namespace

Value without_defaults(const Value& checked, const Schema& schema) {
  return schema.key == nullptr ? strip_fields(checked, schema) : strip_value(checked, schema).value_or(Value{});
}

KeyValues key_values_of(const Value& given) {
  KeyValues out;
  collect_fields(given, key_schema(), "", /*reloaded=*/false, out);
  const auto has = [](const Fingerprints& values, const std::string& section) {
    return std::ranges::any_of(values, [&section](const auto& entry) { return is_within(entry.first, section); });
  };
  // A reload changes the providers, but their routes and the API keys that they enable are set up at the start.
  if (has(out.reloaded, "http.auth.openid.providers")) out.fixed["http.auth.openid.providers"] = "present";
  // This key has no effect of its own, but it decides the default of remoteCache.
  if (has(out.fixed, "storage.cacheDriver") && given.find("storage")->find("dedupe") != nullptr) {
    out.fixed["storage.dedupe"] = "present";
  }
  return out;
}

std::vector<std::string> changed_keys(const Fingerprints& before, const Fingerprints& after) {
  Fingerprints differing;
  std::ranges::set_symmetric_difference(before, after, std::inserter(differing, differing.end()));
  std::vector<std::string> keys;
  for (const auto& entry : differing) {
    const std::string below = entry.first + ".";
    const auto next = differing.lower_bound(below);
    if (next == differing.end() || !next->first.starts_with(below)) keys.push_back(entry.first);
  }
  return keys;
}

bool is_within(std::string_view path, std::string_view section) {
  if (!path.starts_with(section)) return false;
  path.remove_prefix(section.size());
  return path.empty() || path.starts_with('.') || path.starts_with('[');
}

}  // namespace hansa::config
