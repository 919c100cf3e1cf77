#include "host/config/section.h"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>

#include "net/cloud/guarded_client.h"

namespace hansa::config {

const Value* Section::find(std::string_view key) const {
  const Value* at = value_;
  for (const auto name : std::views::split(key, '.')) {
    if (at != nullptr) at = at->find(std::string_view(name));
  }
  return at;
}

const Schema* Section::schema_of(std::string_view key) const {
  const Schema* at = schema_;
  for (const auto name : std::views::split(key, '.')) {
    if (at == nullptr) break;
    const auto child = at->children.find(lower(std::string_view(name)));
    at = child == at->children.end() ? nullptr : child->second.get();
  }
  return at;
}

std::string Section::default_of(std::string_view key) const {
  const Schema* schema = schema_of(key);
  return schema == nullptr || schema->key == nullptr ? "" : std::string(schema->key->fallback);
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

std::optional<std::string> Section::optional_text(std::string_view key) const {
  const Value* found = find(key);
  return found == nullptr ? std::nullopt : std::optional(found->text);
}

std::vector<std::string> Section::texts(std::string_view key) const {
  std::vector<std::string> out;
  if (const Value* list = find(key)) {
    for (const Value& item : list->items) out.push_back(item.text);
  }
  return out;
}

std::int64_t Section::count(std::string_view key, std::int64_t least) const {
  if (const std::int64_t number = integer(key); number >= least && number <= max_section_count) return number;
  error(key, fmt::format("must be from {} to {}", least, max_section_count));
  return least;
}

io::Duration Section::interval(std::string_view key, io::Duration least) const {
  if (const io::Duration value = duration(key); value >= least && value <= max_section_duration) return value;
  const std::string from = least == io::Duration::zero() ? "0" : format_duration(least);
  error(key, "must be from " + from + " to " + format_duration(max_section_duration));
  return least;
}

io::Duration Section::timeout(std::string_view key) const {
  const io::Duration value = interval(key);
  return value != io::Duration::zero() ? value : parse_duration(default_of(key)).value_or(value);
}

std::string Section::required(std::string_view key, std::string_view remedy) const {
  std::string value = text(key);
  if (value.empty()) error(key, "is missing; " + std::string(remedy));
  return value;
}

std::string Section::one_of(std::string_view key, std::initializer_list<std::string_view> choices) const {
  const std::string value = text(key);
  std::string list;
  for (const std::string_view choice : choices) {
    if (lower(choice) == lower(value)) return std::string(choice);
    list += (list.empty() ? "" : ", ") + std::string(choice);
  }
  error(key,
        value.empty() ? "is missing; set it to one of " + list : "must be one of " + list + ", not \"" + value + "\"");
  return {};
}

std::string Section::plain_name(std::string_view key) const {
  std::string value = text(key);
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '.' || c == '_';
  };
  if (!std::ranges::all_of(lower(value), is_plain)) error(key, "must be a name of only letters, digits and -._");
  return value;
}

std::string Section::endpoint(std::string_view key) const {
  std::string value = text(key);
  if (value.empty()) return value;
  const std::size_t scheme = value.starts_with("https://") ? 8 : value.starts_with("http://") ? 7 : 0;
  const std::string rest = value.substr(scheme);
  const auto is_unsafe = [](char c) { return c <= ' ' || c > '~' || std::string_view("?#\\\"").contains(c); };
  if (rest.contains('@')) {
    error(key, "must not contain credentials, because endpoints are logged; remove them from the address");
  } else if (rest.empty() || rest.starts_with('/') || rest.contains("://") || std::ranges::any_of(rest, is_unsafe)) {
    error(key, "must be an address like https://host[:port], without a query");
  }
  while (value.ends_with('/')) value.pop_back();
  return value;
}

void Section::check_keys_of(std::string_view driver) const {
  for (const Key* key : key_table()) {
    if (key->drivers.empty() || !key->path.starts_with(path_ + ".")) continue;
    if (!has(key->path.substr(path_.size() + 1)) || key->drivers.contains(driver)) continue;
    problems_.error(key->path, "is a key of " + std::string(key->drivers) + ", but the driver is " +
                                   std::string(driver) + "; remove it");
  }
}

std::vector<std::string> Section::allowed_hosts() const {
  std::vector<std::string> hosts;
  for (const std::string& entry : texts("allowedHosts")) {
    const auto url = cloud::parse_url("https://" + entry);
    const bool has_port = entry.contains(':') && !entry.ends_with(']');
    if (url && has_port && entry.find_first_of("/?#*") == std::string::npos) {
      hosts.push_back(url->server().address());
    } else {
      error("allowedHosts", "must list a host and a port, such as \"s3.internal:9000\", not \"" + entry + "\"");
    }
  }
  return hosts;
}

}  // namespace hansa::config
