#include "host/api/admin/operation.h"

#include "base/strings.h"

namespace hansa::api {

std::vector<std::string> parameters_of(std::string_view path) {
  std::vector<std::string> names;
  for (const std::string_view segment : strings::split(path, '/')) {
    if (segment.starts_with('{')) names.emplace_back(strings::trim(segment, "{}"));
  }
  return names;
}

}  // namespace hansa::api
