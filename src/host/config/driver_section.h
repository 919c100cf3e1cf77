// DriverSection reads a section whose valid keys depend on its key "name", such as storageDriver. It is private to
// the module.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "host/config/check.h"
#include "host/config/reader.h"

namespace hansa::config {

// The `key` arguments are relative to the section.
class DriverSection {
 public:
  // `in` and `problems` must outlive the object.
  DriverSection(const Reader& in, std::string_view section, Problems& problems)
      : in_(in), section_(section), problems_(problems) {}

  std::string path(std::string_view key) const { return section_ + "." + std::string(key); }
  const Value* find(std::string_view key) const { return in_.find(path(key)); }
  bool has(std::string_view key) const { return in_.has(path(key)); }
  std::string text(std::string_view key) const { return in_.text(path(key)); }
  bool flag(std::string_view key) const { return in_.flag(path(key)); }
  std::int64_t integer(std::string_view key) const { return in_.integer(path(key)); }
  void error(std::string_view key, std::string_view what) const { problems_.error(path(key), what); }
  void warn(std::string_view key, std::string_view what) const { problems_.warn(path(key), what); }

  // Returns the text of a key, and reports an error that ends with `remedy` if it is empty.
  std::string required(std::string_view key, std::string_view remedy) const;

  // Returns the text of a key, which must be one of `choices` in any case, as it is spelled in `choices`.
  std::string one_of(std::string_view key, std::initializer_list<std::string_view> choices) const;

  // Returns a name that becomes part of a URL. It may contain letters, digits and "-._".
  std::string plain_name(std::string_view key) const;

  // Returns [http[s]://]host[:port][/path] without a final slash. An error does not quote the text.
  std::string endpoint(std::string_view key) const;

  // Reports each key of the section that belongs to another driver than `driver`.
  void check_keys_of(std::string_view driver) const;

 private:
  const Reader& in_;
  std::string section_;
  Problems& problems_;
};

}  // namespace hansa::config
