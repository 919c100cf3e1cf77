// The rows from which the reader of a configuration section is written. One row gives a key's member, name,
// default and description, and returns a Setting for the rules that concern the key:
//
//   const Keys in = parent.section("ldap", "Authentication with LDAP").if_present();
//   in.bind(out.port, "port", "0", "Port of the server", {0, 65535});
//   in.bind(out.base_dn, "baseDN", "", "Entry below which users are searched").required("set it");
//
// A reader runs once without a file, which collects the key table, and then once for each file. It must therefore reach
// all of its rows in every run: write `in.when(condition)` instead of `if (condition)`, and return early only after the
// last row. Where the condition is false, the keys are inactive: they count as absent, their rows change no member, and
// nothing is reported about them. In the run without a file, all keys are inactive and each list or map has one entry.
//
// Thread safety: the objects of one run share its Problems, so one thread must use them all.
#pragma once

#include <concepts>
#include <cstdint>
#include <deque>
#include <initializer_list>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "host/config/check.h"
#include "host/config/key_table.h"
#include "host/config/units.h"
#include "host/config/value.h"

namespace hansa::config {

inline constexpr std::int64_t max_key_count = 100'000;  // For retries and concurrent requests.
inline constexpr std::int64_t max_key_integer = std::numeric_limits<std::int64_t>::max();
inline constexpr io::Duration max_key_duration = std::chrono::hours(24 * 3650);  // Keeps deadlines from overflowing.

// The inclusive range of a key. For a value outside it, the row reports `problem` and stores `min`. In the message,
// {min} and {max} stand for the bounds, and {value} for the text in the file.
struct IntegerRange {
  std::int64_t min = 0;
  std::int64_t max = max_key_count;
  std::string_view problem = "must be from {min} to {max}";
};
struct DurationRange {
  io::Duration min = {};
  io::Duration max = max_key_duration;
  std::string_view problem = "must be from {min} to {max}";
};
inline constexpr DurationRange any_duration{io::Duration::min(), io::Duration::max()};
inline constexpr DurationRange not_negative{{}, io::Duration::max(), "must not be negative"};

// One key at one place of a file. It reports problems under its full path, as in "a.list[0].key: is missing".
class Setting {
 public:
  const std::string& path() const { return path_; }
  bool active() const { return active_; }
  const Value* value() const { return active_ ? value_ : nullptr; }  // Null if the key is absent.
  bool present() const { return value() != nullptr; }
  bool filled() const { return present() && !value_->text.empty(); }  // The file has a non-empty scalar.
  std::size_t size() const { return present() ? value_->items.size() + value_->fields.size() : 0; }  // In entries.
  std::string fallback() const { return std::string(fallback_); }
  std::string text() const { return present() ? value_->text : fallback(); }
  std::vector<std::string> texts() const;  // Of a list of strings. Empty if the key is absent.
  // Returns a text that is equal for equal values, however they are spelled and whether or not they repeat defaults.
  // It is empty for a key that has its default. Call it on a declared key, and not on an entry of a list.
  std::string canonical() const;

  void error(std::string_view what) const;
  void warn(std::string_view what) const;
  Problems& problems() const { return *problems_; }  // Accepts messages even if the key is inactive.

  // The remaining methods can be chained to a row. Their arguments are evaluated after the row has set its member.
  // States that a change of the key needs no restart.
  const Setting& reloaded() const;
  const Setting& error_if(bool condition, std::string_view what) const;
  const Setting& warn_if(bool condition, std::string_view what) const;
  // Warns if `condition` holds and the key differs from its default. `reason` continues "has no effect".
  const Setting& unused_if(bool condition, std::string_view reason) const;
  // Reports "is missing; `remedy`" if the text or the list of strings is empty.
  const Setting& required(std::string_view remedy) const;

 private:
  friend class Keys;
  Setting() = default;

  const Value* value_ = nullptr;
  const Schema* schema_ = nullptr;
  Key* row_ = nullptr;  // Set only in the run without a file.
  Problems* problems_ = nullptr;
  std::string path_;
  std::string_view fallback_;
  bool active_ = false;
};

// A section, a list or a map, whose methods declare the keys below it.
class Keys : public Setting {
 public:
  using Text = std::string_view;  // The key table keeps views of defaults, descriptions and drivers: pass literals.

  // The first reads `tree`, which is a result of check(). The second appends each row to `table`. The arguments must
  // outlive all objects of the run.
  Keys(const Value& tree, Problems& problems);
  Keys(std::deque<Key>& table, Problems& problems);

  // These declare a key of the member's type and store its value, or else `fallback`. If the key is absent and
  // `fallback` is empty, the member keeps its value, so a reader can set a computed default before the row.
  Setting bind(std::string& member, Text name, Text fallback, Text help) const;
  Setting bind(bool& member, Text name, Text fallback, Text help) const;
  Setting bind(std::vector<std::string>& member, Text name, Text fallback, Text help) const;
  Setting bind(io::Duration& member, Text name, Text fallback, Text help, DurationRange range = {}) const;
  template <std::integral T>
  Setting bind(T& member, Text name, Text fallback, Text help, IntegerRange range) const {
    Setting key = declare(Type::integer, name, fallback, help);
    if (const auto number = integer_of(key, range)) member = static_cast<T>(*number);
    return key;
  }
  // Stores `convert(key)`, also for an absent key. The converter reports what is invalid.
  template <class T, std::invocable<const Setting&> Convert>
  Setting bind(T& member, Text name, Text fallback, Text help, Convert convert, Type type = Type::text) const {
    Setting key = declare(type, name, fallback, help);
    if (key.active()) member = convert(key);
    return key;
  }
  // Sets the member only if the key is present.
  template <class T, class... Range>
  Setting bind_optional(std::optional<T>& member, Text name, Text fallback, Text help, Range... range) const {
    T read{};
    Setting key = bind(read, name, fallback, help, range...);
    if (key.present()) member = std::move(read);
    return key;
  }
  // Binds a duration for which, as in zot, zero selects the default.
  Setting bind_timeout(io::Duration& member, Text name, Text fallback, Text help) const;

  // These declare keys without a member. See Type and State for their meanings.
  Keys declare(Type type, Text name, Text fallback, Text help, State state = State::built) const;
  Keys accept(Type type, Text name, Text fallback, Text help) const {
    return declare(type, name, fallback, help, State::accepted);
  }
  void ignore(Type type, Text name, Text help) const { declare(type, name, "", help, State::ignored); }
  Keys section(Text name, Text help, State state = State::built) const {
    return declare(Type::object, name, "", help, state);
  }
  Keys feature(Text name, Text help) const { return declare(Type::feature, name, "", help).if_present(); }
  Keys list(Text name, Text help) const { return declare(Type::objects, name, "", help); }
  Keys map(Text name, Text help, Text entry_help) const;
  // Declares the key "enable". The result is active if the section is present and that key is true.
  Keys enabled(Text fallback, Text help) const;

  std::vector<Keys> entries() const;                                // Of a list.
  std::vector<std::pair<std::string, Keys>> named_entries() const;  // Of a map. The names are in lower case.

  // Returns a place below this one without declaring it, such as the section "http.auth" of another reader.
  Keys at(Text relative_path) const;
  // Returns true if this section, which another extension declares, is present and its "enable" is not false.
  bool turned_on() const { return present() && at("enable").text() != "false"; }

  // Returns the settings of an optional section, or nullopt if the section is inactive.
  template <class T>
  std::optional<T> if_active(T settings) const {
    return active() ? std::optional(std::move(settings)) : std::nullopt;
  }

  // These return the same section with a condition for the rows that are declared through the result.
  Keys when(bool condition) const;
  Keys if_present() const { return when(present()); }
  // If `condition` holds, the keys are inactive, and each one that the file has is reported with `problem`.
  Keys refused_if(bool condition, std::string problem) const;
  // Does the same with a warning, which an empty string does not cause.
  Keys skipped_if(bool condition, Text warning) const;
  // The keys belong to `drivers`, such as "s3, gcs", and are refused if `driver` is another one.
  Keys of_drivers(Text drivers, Text driver) const;
  // All keys, at any depth, get `help` as their description. It is for rows that a second section reuses.
  Keys described_as(Text help) const;

 private:
  static std::optional<std::int64_t> integer_of(const Setting& key, IntegerRange range);

  std::deque<Key>* table_ = nullptr;  // Set only in the run without a file.
  std::string refusal_;
  Text warning_;
  Text drivers_;
  Text help_;
};

// Reports the empty one of two keys as missing if the other is filled.
void require_both_or_neither(const Setting& first, const Setting& second, std::string_view remedy);

// The converters that several sections share.

// Returns the default for an empty value too, as zot does.
std::string text_or_default(const Setting& key);
// Returns the one of `choices` that the value equals in any case, or empty text after an error.
std::string one_of(const Setting& key, std::initializer_list<std::string_view> choices);
// Returns a name that becomes part of a URL. It may contain letters, digits and "-._".
std::string to_plain_name(const Setting& key);
bool is_plain_name(std::string_view name);
// Negates a boolean, as for a key "skipCheck" with the member `check`.
bool to_opposite(const Setting& key);
// Returns [http[s]://]host[:port][/path] without a final slash. An error does not quote the text.
std::string to_endpoint(const Setting& key);
// Returns a list of host:port in the form that net/cloud/guarded_client.h compares.
std::vector<std::string> to_allowed_hosts(const Setting& key);

// Converts a size such as "10GiB" to bytes. In `problem`, {value} stands for the text in the file.
struct ToBytes {
  std::string_view problem;
  std::uint64_t min = 0;
  std::uint64_t operator()(const Setting& key) const;
};

// Warns if a glob or a regular expression can match nothing. An invalid one is left to its reader.
template <class Pattern>
void warn_if_unmatchable(const Setting& key, const Result<Pattern>& pattern) {
  if (!pattern) return;
  if (const auto matchable = pattern->require_matchable(); !matchable) key.warn(matchable.error().message);
}

// Compiles a list of globs or regular expressions, and omits those that it reports as invalid.
template <class Pattern>
std::vector<Pattern> to_patterns(const Setting& key) {
  std::vector<Pattern> patterns;
  for (const std::string& text : key.texts()) {
    if (auto pattern = Pattern::compile(text)) {
      warn_if_unmatchable(key, pattern);
      patterns.push_back(*std::move(pattern));
    } else {
      key.error(pattern.error().message);
    }
  }
  return patterns;
}

}  // namespace hansa::config
