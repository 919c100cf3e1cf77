#include "host/config/keys.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/assert.h"
#include "host/config/key_values.h"
#include "net/cloud/guarded_client.h"

namespace hansa::config {
namespace {

void report_range(const Setting& key, std::string_view problem, const std::string& min, const std::string& max) {
  const std::string value = key.text();
  key.error(fmt::format(fmt::runtime(problem), fmt::arg("min", min), fmt::arg("max", max), fmt::arg("value", value)));
}

}  // namespace

std::vector<std::string> Setting::texts() const {
  std::vector<std::string> out;
  if (!present()) return out;
  for (const Value& item : value_->items) out.push_back(item.text);
  return out;
}

std::string Setting::canonical() const {
  return present() ? canonical_text(without_defaults(*value_, *schema_)) : "";
}

void Setting::error(std::string_view what) const {
  if (active_) problems_->error(path_, what);
}

void Setting::warn(std::string_view what) const {
  if (active_) problems_->warn(path_, what);
}

const Setting& Setting::reloaded() const {
  if (row_ != nullptr) row_->state = State::reloaded;
  return *this;
}

const Setting& Setting::error_if(bool condition, std::string_view what) const {
  if (condition) error(what);
  return *this;
}

const Setting& Setting::warn_if(bool condition, std::string_view what) const {
  if (condition) warn(what);
  return *this;
}

const Setting& Setting::unused_if(bool condition, std::string_view reason) const {
  return warn_if(condition && !canonical().empty(), "has no effect " + std::string(reason));
}

const Setting& Setting::required(std::string_view remedy) const {
  return error_if(text().empty() && size() == 0, "is missing; " + std::string(remedy));
}

Keys::Keys(const Value& tree, Problems& problems) {
  value_ = &tree;
  schema_ = &key_schema();
  problems_ = &problems;
  active_ = true;
}

Keys::Keys(std::deque<Key>& table, Problems& problems) : table_(&table) {
  problems_ = &problems;
}

Keys Keys::at(Text relative_path) const {
  Keys below = *this;
  below.value_ = value_ == nullptr ? nullptr : value_->find_path(relative_path);
  below.schema_ = schema_ == nullptr ? nullptr : schema_->find_path(relative_path);
  below.path_ += (path_.empty() ? "" : ".") + std::string(relative_path);
  below.warning_ = {};
  below.refusal_.clear();  // A refused section is reported once, and not again for each of its keys.
  return below;
}

Keys Keys::declare(Type type, Text name, Text fallback, Text help, State state) const {
  Keys key = at(name);
  key.fallback_ = fallback;
  if (table_ != nullptr) {
    key.row_ = &table_->emplace_back(Key{key.path_, type, state, fallback, help_.empty() ? help : help_, drivers_});
  }
  HANSA_ASSERT(!active_ || key.schema_ != nullptr, "a reader skipped a row in the run without a file");
  if (!refusal_.empty() && key.value_ != nullptr) problems_->error(key.path_, refusal_);
  const bool has_content = key.value_ != nullptr && (!key.value_->scalar() || !key.value_->text.empty());
  if (!warning_.empty() && has_content) problems_->warn(key.path_, warning_);
  return key;
}

Setting Keys::bind(std::string& member, Text name, Text fallback, Text help) const {
  Setting key = declare(Type::text, name, fallback, help);
  if (key.present() || (active_ && !fallback.empty())) member = key.text();
  return key;
}

Setting Keys::bind(bool& member, Text name, Text fallback, Text help) const {
  Setting key = declare(Type::boolean, name, fallback, help);
  if (active_) member = parse_bool(key.text()).value_or(member);
  return key;
}

Setting Keys::bind(std::vector<std::string>& member, Text name, Text fallback, Text help) const {
  Setting key = declare(Type::texts, name, fallback, help);
  if (active_ && !fallback.empty()) member = {key.fallback()};
  if (key.present()) member = key.texts();
  return key;
}

Setting Keys::bind(io::Duration& member, Text name, Text fallback, Text help, DurationRange range) const {
  Setting key = declare(Type::duration, name, fallback, help);
  const auto duration = parse_duration(key.text());
  if (!active_ || !duration) return key;
  member = *duration;
  if (member >= range.min && member <= range.max) return key;
  const std::string min = range.min == io::Duration::zero() ? "0" : format_duration(range.min);
  report_range(key, range.problem, min, format_duration(range.max));
  member = range.min;
  return key;
}

Setting Keys::bind_timeout(io::Duration& member, Text name, Text fallback, Text help) const {
  Setting key = bind(member, name, fallback, help);
  if (active_ && member == io::Duration::zero()) member = parse_duration(fallback).value_or(member);
  return key;
}

std::optional<std::int64_t> Keys::integer_of(const Setting& key, IntegerRange range) {
  const auto number = key.active() ? parse_integer(key.text()) : std::nullopt;
  if (!number || (*number >= range.min && *number <= range.max)) return number;
  report_range(key, range.problem, std::to_string(range.min), std::to_string(range.max));
  return range.min;
}

Keys Keys::map(Text name, Text help, Text entry_help) const {
  Keys key = declare(Type::map, name, "", help);
  key.section("*", entry_help);
  return key;
}

Keys Keys::enabled(Text fallback, Text help) const {
  bool enable = false;
  if_present().bind(enable, "enable", fallback, help);
  return when(enable);
}

std::vector<Keys> Keys::entries() const {
  if (table_ != nullptr) return {*this};
  std::vector<Keys> out;
  for (std::size_t i = 0; i < size(); ++i) {
    Keys& entry = out.emplace_back(*this);
    entry.value_ = &value_->items[i];
    entry.path_ += fmt::format("[{}]", i);
  }
  return out;
}

std::vector<std::pair<std::string, Keys>> Keys::named_entries() const {
  const Keys any = at("*");
  if (table_ != nullptr) return {{"*", any}};
  std::vector<std::pair<std::string, Keys>> out;
  if (!present()) return out;
  for (const Value::Field& field : value_->fields) {
    Keys& entry = out.emplace_back(field.name, any).second;
    entry.value_ = &field.value;
    entry.path_ = path_ + "." + field.name;
  }
  return out;
}

Keys Keys::when(bool condition) const {
  Keys out = *this;
  out.active_ = active_ && condition;
  return out;
}

Keys Keys::refused_if(bool condition, std::string problem) const {
  Keys out = when(!condition);
  if (active_ && condition) out.refusal_ = std::move(problem);
  return out;
}

Keys Keys::skipped_if(bool condition, Text warning) const {
  Keys out = when(!condition);
  if (active_ && condition) out.warning_ = warning;
  return out;
}

Keys Keys::of_drivers(Text drivers, Text driver) const {
  Keys out = refused_if(!drivers.contains(driver),
                        fmt::format("is a key of {}, but the driver is {}; remove it", drivers, driver));
  out.drivers_ = drivers;
  return out;
}

Keys Keys::described_as(Text help) const {
  Keys out = *this;
  out.help_ = help;
  return out;
}

std::string text_or_default(const Setting& key) {
  return key.filled() ? key.text() : key.fallback();
}

std::string one_of(const Setting& key, std::initializer_list<std::string_view> choices) {
  const std::string value = key.text();
  std::string list;
  for (const std::string_view choice : choices) {
    if (lower(choice) == lower(value)) return std::string(choice);
    list += (list.empty() ? "" : ", ") + std::string(choice);
  }
  key.error(value.empty() ? "is missing; set it to one of " + list
                          : "must be one of " + list + ", not \"" + value + "\"");
  return {};
}

bool is_plain_name(std::string_view name) {
  return lower(name).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-._") == std::string::npos;
}

std::string to_plain_name(const Setting& key) {
  if (!is_plain_name(key.text())) key.error("must be a name of only letters, digits and -._");
  return key.text();
}

bool to_opposite(const Setting& key) {
  return key.text() != "true";
}

void require_both_or_neither(const Setting& first, const Setting& second, std::string_view remedy) {
  if (first.filled()) second.required(remedy);
  if (second.filled()) first.required(remedy);
}

std::string to_endpoint(const Setting& key) {
  std::string value = key.text();
  if (value.empty()) return value;
  const std::size_t scheme = value.starts_with("https://") ? 8 : value.starts_with("http://") ? 7 : 0;
  const std::string rest = value.substr(scheme);
  const auto is_unsafe = [](char c) { return c <= ' ' || c > '~' || std::string_view("?#\\\"").contains(c); };
  if (rest.contains('@')) {
    key.error("must not contain credentials, because endpoints are logged; remove them from the address");
  } else if (rest.empty() || rest.starts_with('/') || rest.contains("://") || std::ranges::any_of(rest, is_unsafe)) {
    key.error("must be an address like https://host[:port], without a query");
  }
  while (value.ends_with('/')) value.pop_back();
  return value;
}

std::vector<std::string> to_allowed_hosts(const Setting& key) {
  std::vector<std::string> hosts;
  for (const std::string& entry : key.texts()) {
    const auto url = cloud::parse_url("https://" + entry);
    const bool has_port = entry.contains(':') && !entry.ends_with(']');
    if (url && has_port && entry.find_first_of("/?#*") == std::string::npos) {
      hosts.push_back(url->server().address());
    } else {
      key.error("must list a host and a port, such as \"s3.internal:9000\", not \"" + entry + "\"");
    }
  }
  return hosts;
}

std::uint64_t ToBytes::operator()(const Setting& key) const {
  if (const auto size = parse_size(key.text()); size && *size >= min) return *size;
  report_range(key, problem, "", "");
  return min;
}

}  // namespace hansa::config
