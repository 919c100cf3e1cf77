#include "catalog/records/format_record.h"

#include <fmt/core.h>

#include "catalog/records/record_json.h"

namespace hansa::catalog {

void for_fields(Is<FormatRecord> auto& record, auto field) {
  field(format_field, record.number);
  field.sparse("registry", record.registry);
}

constinit const Codec<FormatRecord> FormatRecord::codec = json::codec<FormatRecord>("format");

Result<void> check_format(std::string_view what, std::uint64_t format, std::uint32_t supported) {
  if (format < first_format) return make_error(ErrorCode::unsupported, fmt::format("{} has no format number", what));
  if (format <= supported) return {};
  return make_error(
      ErrorCode::unsupported,
      fmt::format("{} has format {}, but this version supports formats up to {}; upgrade Hansa on this node", what,
                  format, supported));
}

Result<void> check_format_of_file(std::string_view location, const Json& content) {
  if (!content.is_object()) return {};
  return check_format(location, json_number(content, format_field));
}

}  // namespace hansa::catalog
