#include "net/jose/json.h"

#include <algorithm>
#include <utility>

#include "base/json.h"

namespace hansa::jose {
namespace {

bool fits_depth(const Json& value, std::size_t levels) {
  if (!value.is_structured()) return true;
  return levels > 0 &&
         std::all_of(value.begin(), value.end(), [levels](const Json& child) { return fits_depth(child, levels - 1); });
}

}  // namespace

std::optional<Json> parse_object(std::string_view text) {
  Json value = parse_json(text);  // Neither the parser nor the destructor is recursive.
  if (!value.is_object() || !fits_depth(value, max_nesting)) return std::nullopt;
  return std::optional<Json>(std::in_place, std::move(value));
}

}  // namespace hansa::jose
