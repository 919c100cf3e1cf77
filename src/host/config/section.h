// Section is the one reader of a configuration. It gives typed access to one object of a validated tree, takes the
// defaults from the key table, and reports problems under the full path of the key.
//
// A `key` argument is relative to the section and may have several levels, as in "tls.cert". Not thread-safe.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "host/config/check.h"
#include "host/config/key_table.h"
#include "host/config/units.h"
#include "host/config/value.h"

namespace hansa::config {

inline constexpr std::int64_t max_section_count = 100'000;  // For retries and concurrent requests.
// Keeps deadlines from overflowing.
inline constexpr io::Duration max_section_duration = std::chrono::hours(24 * 3650);

class Section {
 public:
  // Reads a whole tree from check(). Both arguments must outlive this section and those below it.
  Section(const Value& tree, Problems& problems) : Section(&tree, &key_schema(), "", problems) {}

  const std::string& path() const { return path_; }
  std::string path_of(std::string_view key) const { return (path_.empty() ? "" : path_ + ".") + std::string(key); }
  Problems& problems() const { return problems_; }
  void error(std::string_view key, std::string_view what) const { problems_.error(path_of(key), what); }
  void warn(std::string_view key, std::string_view what) const { problems_.warn(path_of(key), what); }
  // Warns about each of `keys` that is present. `reason` continues "has no effect" and ends with a remedy.
  void warn_unused(std::initializer_list<std::string_view> keys, const std::string& reason) const;

  const Value* find(std::string_view key) const;  // Returns null if the key is absent. "" is the section itself.
  bool has(std::string_view key) const { return find(key) != nullptr; }
  // Returns true if the section `key` is present and its key "enable" is true.
  bool enabled(const std::string& key) const { return has(key) && flag(key + ".enable"); }

  // These work on absent sections too, whose keys all have their defaults.
  Section object(std::string_view key) const { return {find(key), schema_of(key), path_of(key), problems_}; }
  Section entry(std::string_view name) const;  // Of a map. The name may contain dots.
  std::vector<Section> objects(std::string_view key) const;

  // These two ignore the default.
  std::optional<std::string> optional_text(std::string_view key) const;
  std::vector<std::string> texts(std::string_view key) const;

  // The remaining getters return the default for an absent key.
  std::string text(std::string_view key) const { return optional_text(key).value_or(default_of(key)); }
  // As in zot, an empty value selects the default too.
  std::string text_or_default(std::string_view key) const { return text(key).empty() ? default_of(key) : text(key); }
  bool flag(std::string_view key) const { return parse_bool(text(key)).value_or(false); }
  std::int64_t integer(std::string_view key) const { return parse_integer(text(key)).value_or(0); }
  io::Duration duration(std::string_view key) const { return parse_duration(text(key)).value_or(io::Duration()); }

  // These report a value that is out of range, and then return `least`.
  std::int64_t count(std::string_view key, std::int64_t least) const;
  io::Duration interval(std::string_view key, io::Duration least = {}) const;
  io::Duration timeout(std::string_view key) const;  // Like interval(), but as in zot, zero selects the default.

  // Returns the text of a key, and reports an error that ends with `remedy` if it is empty.
  std::string required(std::string_view key, std::string_view remedy) const;
  // Returns the text of a key, which must be one of `choices` in any case, as it is spelled in `choices`.
  std::string one_of(std::string_view key, std::initializer_list<std::string_view> choices) const;
  // Returns a name that becomes part of a URL. It may contain letters, digits and "-._".
  std::string plain_name(std::string_view key) const;
  // Returns [http[s]://]host[:port][/path] without a final slash. An error does not quote the text.
  std::string endpoint(std::string_view key) const;
  // Returns the key allowedHosts in the form of cloud::host_and_port(). See net/cloud/guarded_client.h.
  std::vector<std::string> allowed_hosts() const;
  // Reports each key of the section that belongs to another driver than `driver`.
  void check_keys_of(std::string_view driver) const;

 private:
  Section(const Value* value, const Schema* schema, std::string path, Problems& problems)
      : value_(value), schema_(schema), path_(std::move(path)), problems_(problems) {}
  const Schema* schema_of(std::string_view key) const;
  std::string default_of(std::string_view key) const;

  const Value* value_;    // Null if the section is absent.
  const Schema* schema_;  // Null if no installed feature has the section.
  std::string path_;
  Problems& problems_;
};

}  // namespace hansa::config
