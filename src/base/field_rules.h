// What the admin API says about a field, beyond its name and type (base/json_fields.h). The OpenAPI file prints the
// rules (base/json_schema.h), and a request that breaks them is refused (base/request.h).
#pragma once

#include <cstdint>
#include <optional>

#include "base/json.h"

namespace hansa {

class Schemas;

enum class FieldFormat : std::uint8_t {
  any,
  text,       // Has no control characters other than newline and tab, since commands print it. Null counts as "".
  line,       // One line of such text, which is not empty.
  time,       // RFC 3339. It is only described, so the handler parses it.
  password,   // It is only described.
  page_size,  // A positive number. One above `max` is lowered to it.
};

inline constexpr std::int64_t max_field_bytes = 1024;  // The default `max` of a text and of a line.

// For a list, `format` and `choices` concern its items.
struct FieldRules {
  const char* about = nullptr;  // Full sentences.
  FieldFormat format = FieldFormat::any;
  const char* choices = nullptr;  // The permitted strings, with spaces between.
  // These bound a number, the bytes of a string, or the items of a list.
  std::optional<std::int64_t> min = {};
  std::optional<std::int64_t> max = {};
  bool nullable = false;  // A request may have null, which stands for the empty value.
  // Describes a member of the type Json, whose content other code checks. It is usually shape_of<Struct>.
  Json (*shape)(Schemas&) = nullptr;
};

inline constexpr FieldRules no_field_rules;

}  // namespace hansa
