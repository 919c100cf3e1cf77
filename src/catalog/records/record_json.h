// Encodes and decodes records by their lists of fields (base/json_fields.h). Adds the format number and the operation
// id, preserves unknown fields and rejects newer formats. Only for the source files that define records.
#pragma once

#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "base/json_fields.h"
#include "base/mutant.h"
#include "catalog/records/records.h"

namespace hansa::catalog::json {

inline Error damaged(std::string_view what, std::string_view detail) {
  return make_error(ErrorCode::corrupt, "the stored " + std::string(what) + " record cannot be read (" +
                                            std::string(detail) + "); restore the metadata from a backup");
}

// Returns an object with the record's preserved unknown fields, the format number and the operation id.
inline Json begin(std::string_view operation, const std::string& unknown_fields = {}) {
  Json json = Json::object();
  if (!unknown_fields.empty()) {
    Json extra = parse_json(unknown_fields);
    if (extra.is_object()) json = std::move(extra);
  }
  json["f"] = record_format;
  json["op"] = operation;
  return json;
}

template <class Record>
std::string write_record(const Record& record, std::string_view operation) {
  return format_json(with_fields(begin(operation, record.extra), record));
}

// Saves the fields that are not in the record's list in RecordBase::extra.
template <class Record>
Result<Record> decode_parsed(std::string_view what, Json json) {
  int format = 0;
  Record record;
  if (json.contains("f") && !read_json(json["f"], format, Strictness::typed)) return damaged(what, "invalid format");
  if (format > record_format) {
    return make_error(ErrorCode::unsupported, "the " + std::string(what) +
                                                  " record was written by a newer version of Hansa; upgrade this node");
  }
  if (const auto read = read_fields(json, record, Strictness::typed); !read) return damaged(what, read.error().message);
  if (json.contains("op") && !read_json(json["op"], record.operation, Strictness::typed)) {
    return damaged(what, "invalid operation id");
  }
  json.erase("f");
  json.erase("op");
  visit_fields(std::as_const(record), [&json](const char* name, const auto&, FieldPresence) { json.erase(name); });
  if (!json.empty() && !mutant(Mutant::unknown_fields_dropped)) record.extra = format_json(json);
  return record;
}

template <class Record, auto Finish>
Result<Record> read_record(std::string_view value) {
  auto record = decode_parsed<Record>(Record::codec.name, parse_json(value));
  if constexpr (!std::is_null_pointer_v<decltype(Finish)>) {
    if (record) HANSA_RETURN_IF_ERROR(Finish(*record));
  }
  return record;
}

// Returns the usual codec. `Finish` is a function Result<void>(Record&) that checks a decoded record or fills in the
// members that are not stored.
template <class Record, auto Finish = nullptr>
constexpr Codec<Record> codec(std::string_view name) {
  return {name, write_record<Record>, read_record<Record, Finish>};
}

}  // namespace hansa::catalog::json
