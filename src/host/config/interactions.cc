// The warnings that follow from the key table itself.
#include "host/config/feature.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "host/config/key_table.h"

namespace hansa::config {
namespace {

void warn_once(Problems& problems, const std::string& key, const std::string& what) {
  const auto is_about_key = [&key](const std::string& warning) { return warning.starts_with(key + ": "); };
  if (std::ranges::none_of(problems.warnings, is_about_key)) problems.warn(key, what);
}

// Turns the help of a key that is only accepted into a warning.
std::string accepted_warning(std::string_view help) {
  const std::string rest(help.substr(std::string_view("No effect").size()));
  return "has no effect" + (rest.starts_with(';') ? " (" + rest.substr(2) + ")" : rest) +
         "; remove it unless zot also uses this file";
}

bool is_disabled_section(const Value& section, const Schema& schema) {
  const auto key = schema.children.find("enable");
  if (key == schema.children.end()) return false;
  const Value* enable = section.find("enable");
  return (enable != nullptr ? std::string_view(enable->text) : key->second->key->fallback) == "false";
}

// Names the keys that Hansa only accepts, and those of a section whose `enable` is false.
void warn_about_idle_keys(const Value& object, const Schema& schema, const std::string& prefix, Problems& problems) {
  const bool disabled = is_disabled_section(object, schema);
  for (const auto& [name, value] : object.fields) {
    const Schema& child = *schema.children.at(lower(name));
    const Key& key = *child.key;
    const std::string path = prefix + name;
    if (disabled && name != "enable") {
      warn_once(problems, path, "has no effect while " + prefix + "enable is false; set that to true, or remove this");
    } else if (key.state == State::accepted) {
      const bool selects_cache_driver = path == "storage.dedupe" && object.find("cacheDriver") != nullptr;
      if (!selects_cache_driver) warn_once(problems, path, accepted_warning(key.help));
    } else if (key.type == Type::object || key.type == Type::feature) {
      warn_about_idle_keys(value, child, path + ".", problems);
    } else if (key.type == Type::map) {
      for (const auto& [entry, fields] : value.fields) {
        warn_about_idle_keys(fields, *child.children.at("*"), path + "." + entry + ".", problems);
      }
    } else if (key.type == Type::objects) {
      for (std::size_t i = 0; i < value.items.size(); ++i) {
        warn_about_idle_keys(value.items[i], child, fmt::format("{}[{}].", path, i), problems);
      }
    }
  }
}

}  // namespace

void warn_about_interactions(const ValidFile& file) {
  warn_about_idle_keys(*file.given.find(""), key_schema(), "", file.in.problems());
  warn_about_addresses(file);
  warn_about_cluster(file);
  warn_about_logins(file);
  warn_about_stores(file);
  for (const Feature* feature : features()) {
    if (feature->check != nullptr) feature->check(file);
  }
}

}  // namespace hansa::config
