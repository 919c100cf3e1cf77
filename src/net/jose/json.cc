#include "net/jose/json.h"

#include <utility>

#include "base/json.h"

namespace hansa::jose {

std::optional<Json> parse_object(std::string_view text) {
  Json value = parse_json(text, {.depth = max_nesting});
  if (!value.is_object()) return std::nullopt;
  return std::optional<Json>(std::in_place, std::move(value));
}

}  // namespace hansa::jose
