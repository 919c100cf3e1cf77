#include "host/config/driver_section.h"

#include <algorithm>
#include <string>

#include "host/config/key_table.h"

namespace hansa::config {

std::string DriverSection::required(std::string_view key, std::string_view remedy) const {
  std::string value = text(key);
  if (value.empty()) error(key, "is missing; " + std::string(remedy));
  return value;
}

std::string DriverSection::one_of(std::string_view key, std::initializer_list<std::string_view> choices) const {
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

std::string DriverSection::plain_name(std::string_view key) const {
  std::string value = text(key);
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '.' || c == '_';
  };
  if (!std::ranges::all_of(lower(value), is_plain)) error(key, "must be a name of only letters, digits and -._");
  return value;
}

std::string DriverSection::endpoint(std::string_view key) const {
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

void DriverSection::check_keys_of(std::string_view driver) const {
  for (const Key* key : key_table()) {
    if (key->drivers.empty() || !key->path.starts_with(section_ + ".") || !in_.has(key->path)) continue;
    if (key->drivers.contains(driver)) continue;
    problems_.error(key->path, "is a key of " + std::string(key->drivers) + ", but the driver is " +
                                   std::string(driver) + "; remove it");
  }
}

}  // namespace hansa::config
