#include "catalog/records/reader_record.h"

#include <cstdint>

#include "catalog/records/record_json.h"

namespace hansa::catalog {

void for_fields(Is<ReaderRecord> auto& record, auto field) {
  field("node", record.node);
  field.sparse("revoked", record.revoked);
  auto span_ms = static_cast<std::uint32_t>(std::chrono::ceil<std::chrono::milliseconds>(record.span).count());
  field.required("span_ms", span_ms);
  if constexpr (field.reads) record.span = std::chrono::milliseconds(span_ms);
}

std::string encode(const ReaderRecord& record) {
  return json::encode(record);
}

Result<ReaderRecord> decode_reader(std::string_view value) {
  HANSA_TRY(auto record, json::decode<ReaderRecord>("reader", value));
  if (record.span == record.span.zero() || record.span > max_read_lease)
    return json::damaged("reader", "its span is out of range");
  return record;
}

}  // namespace hansa::catalog
