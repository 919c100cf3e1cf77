#include "catalog/records/format_record.h"

#include "catalog/records/record_json.h"

namespace hansa::catalog {

std::string encode(const FormatRecord& record) {
  json::Json out = json::begin(record);
  out["number"] = record.number;
  return json::text_of(out);
}

Result<FormatRecord> decode_format(std::string_view value) {
  return json::decoded<FormatRecord>("format", value, [](json::Fields& fields, FormatRecord& record) -> Result<void> {
    fields.take("number", record.number);
    return {};
  });
}

Result<void> check_format(std::string_view what, std::uint64_t format, std::uint32_t supported) {
  if (format <= supported) return {};
  return make_error(ErrorCode::unsupported, std::string(what) + " has format " + std::to_string(format) +
                                                ", but this version supports formats up to " +
                                                std::to_string(supported) + "; upgrade Hansa on this node");
}

}  // namespace hansa::catalog
