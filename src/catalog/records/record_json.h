// Encodes and decodes records by their lists of fields (base/json_fields.h). Adds the format number and the operation
// id, preserves unknown fields and rejects newer formats. Only for the source files that define records.
#pragma once

#include <string>
#include <string_view>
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
inline Json begin(const RecordBase& base) {
  Json json = Json::object();
  if (!base.extra.empty()) {
    Json extra = parse_json(base.extra);
    if (extra.is_object()) json = std::move(extra);
  }
  json["f"] = record_format;
  json["op"] = base.operation;
  return json;
}

template <class Record>
std::string encode(const Record& record) {
  return format_json(with_fields(begin(record), record));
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

template <class Record>
Result<Record> decode(std::string_view what, std::string_view value) {
  return decode_parsed<Record>(what, parse_json(value));
}

}  // namespace hansa::catalog::json
