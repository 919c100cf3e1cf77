// Section reads one object of a validated tree. It serves the elements of lists and maps, which Reader cannot name.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/time.h"
#include "host/config/check.h"
#include "host/config/units.h"
#include "host/config/value.h"

namespace hansa::config {

inline constexpr std::int64_t max_section_count = 100'000;  // For retries and concurrent requests.
inline constexpr io::Duration max_section_duration =
    std::chrono::hours(24 * 3650);  // Keeps deadlines from overflowing.

// The getters return nullopt or an empty value for an absent key, and report invalid values.
class Section {
 public:
  Section(const Value* value, std::string path, Problems& problems)
      : value_(value), path_(std::move(path)), problems_(problems) {}

  const std::string& path() const { return path_; }
  const Value* find(std::string_view key) const { return value_ == nullptr ? nullptr : value_->find(key); }
  void error(std::string_view key, std::string_view what) const { problems_.error(path_of(key), what); }
  void warn(std::string_view key, std::string_view what) const { problems_.warn(path_of(key), what); }
  // Warns about each of `keys` that is present. `reason` continues "has no effect" and ends with a remedy.
  void warn_unused(std::initializer_list<std::string_view> keys, const std::string& reason) const {
    for (const std::string_view key : keys) {
      if (find(key) != nullptr) warn(key, "has no effect " + reason);
    }
  }
  Section object(std::string_view key) const { return {find(key), path_of(key), problems_}; }

  std::vector<Section> objects(std::string_view key) const {
    std::vector<Section> out;
    const Value* list = find(key);
    for (std::size_t i = 0; list != nullptr && i < list->items.size(); ++i) {
      out.emplace_back(&list->items[i], path_of(key) + "[" + std::to_string(i) + "]", problems_);
    }
    return out;
  }

  std::optional<std::string> optional_text(std::string_view key) const {
    const Value* found = find(key);
    return found == nullptr ? std::nullopt : std::optional(found->text);
  }
  std::string text(std::string_view key) const { return optional_text(key).value_or(""); }

  std::vector<std::string> texts(std::string_view key) const {
    std::vector<std::string> out;
    if (const Value* list = find(key)) {
      for (const Value& item : list->items) out.push_back(item.text);
    }
    return out;
  }

  std::optional<bool> flag(std::string_view key) const { return optional_text(key).and_then(parse_bool); }

  std::optional<std::int64_t> count(std::string_view key, std::int64_t least) const {
    const auto number = optional_text(key).and_then(parse_integer);
    if (!number || (*number >= least && *number <= max_section_count)) return number;
    error(key, "must be from " + std::to_string(least) + " to " + std::to_string(max_section_count));
    return std::nullopt;
  }

  std::optional<io::Duration> duration(std::string_view key) const {
    const auto value = optional_text(key).and_then(parse_duration);
    if (!value || (*value >= io::Duration::zero() && *value <= max_section_duration)) return value;
    error(key, "must be from 0 to " + format_duration(max_section_duration));
    return std::nullopt;
  }

  // As in zot, zero selects the default.
  io::Duration timeout(std::string_view key, io::Duration fallback) const {
    const io::Duration value = duration(key).value_or(fallback);
    return value == io::Duration::zero() ? fallback : value;
  }

 private:
  std::string path_of(std::string_view key) const { return path_ + "." + std::string(key); }

  const Value* value_;
  std::string path_;
  Problems& problems_;
};

}  // namespace hansa::config
