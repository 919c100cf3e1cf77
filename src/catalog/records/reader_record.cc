#include "catalog/records/reader_record.h"

#include <cstdint>

#include "catalog/records/record_json.h"

namespace hansa::catalog {

std::string encode(const ReaderRecord& record) {
  json::Json out = json::begin(record);
  out["node"] = record.node;
  out["span_ms"] = std::chrono::ceil<std::chrono::milliseconds>(record.span).count();
  if (record.revoked) out["revoked"] = true;
  return json::text_of(out);
}

Result<ReaderRecord> decode_reader(std::string_view value) {
  return json::decoded<ReaderRecord>("reader", value, [](json::Fields& fields, ReaderRecord& record) -> Result<void> {
    std::uint32_t span_ms = 0;
    fields.take("node", record.node);
    fields.take("span_ms", span_ms);
    fields.take("revoked", record.revoked);
    record.span = std::chrono::milliseconds(span_ms);
    if (span_ms == 0 || record.span > max_read_lease) return json::damaged("reader", "its span is out of range");
    return {};
  });
}

}  // namespace hansa::catalog
