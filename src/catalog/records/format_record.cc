#include "catalog/records/format_record.h"

#include <fmt/core.h>

#include "catalog/records/record_json.h"

namespace hansa::catalog {

void for_fields(Is<FormatRecord> auto& record, auto field) {
  field("number", record.number);
}

constinit const Codec<FormatRecord> FormatRecord::codec = json::codec<FormatRecord>("format");

Result<void> check_format(std::string_view what, std::uint64_t format, std::uint32_t supported) {
  if (format <= supported) return {};
  return make_error(
      ErrorCode::unsupported,
      fmt::format("{} has format {}, but this version supports formats up to {}; upgrade Hansa on this node", what,
                  format, supported));
}

}  // namespace hansa::catalog
