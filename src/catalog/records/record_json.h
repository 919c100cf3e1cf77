// Helpers for encoding and decoding records as JSON. They preserve unknown fields, reject newer formats and convert
// nlohmann exceptions to errors. Only for the source files that define records.
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutant.h"
#include "catalog/records/records.h"

namespace hansa::catalog::json {

using Json = nlohmann::json;

inline Error damaged(std::string_view what, std::string_view detail) {
  return make_error(ErrorCode::corrupt, "the stored " + std::string(what) + " record cannot be read (" +
                                            std::string(detail) + "); restore the metadata from a backup");
}

// Returns an object with the record's preserved unknown fields, the format number and the operation id.
inline Json begin(const RecordBase& base) {
  Json json = Json::object();
  if (!base.extra.empty()) {
    Json extra = Json::parse(base.extra, nullptr, false);
    if (extra.is_object()) json = std::move(extra);
  }
  json["f"] = record_format;
  json["op"] = base.operation;
  return json;
}

inline std::string text_of(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

// Extracts known fields from an object. finish() saves the remaining ones in RecordBase::extra.
class Fields {
 public:
  explicit Fields(Json json) : json_(std::move(json)) {}

  template <class T>
  void take(const char* name, T& out) {
    const auto found = json_.find(name);
    if (found == json_.end()) return;
    out = found->get<T>();
    json_.erase(found);
  }
  Json take_json(const char* name) {
    const auto found = json_.find(name);
    if (found == json_.end()) return nullptr;
    Json value = std::move(*found);
    json_.erase(found);
    return value;
  }
  void take_object(const char* name, std::string& out) {
    const Json value = take_json(name);
    if (value.is_object() && !value.empty()) out = text_of(value);
  }
  void finish(RecordBase& base) {
    take("op", base.operation);
    json_.erase("f");
    if (!json_.empty() && !mutant(Mutant::unknown_fields_dropped)) base.extra = text_of(json_);
  }

 private:
  Json json_;
};

inline Result<oci::Digest> digest_of(const Json& json) {
  return oci::Digest::parse(json.get_ref<const std::string&>());
}

// Checks the format number and calls `read_fields(fields, record)`, converting exceptions to errors.
template <class Record, class ReadFields>
Result<Record> decoded_json(std::string_view what, Json json, ReadFields read_fields) {
  if (!json.is_object()) return damaged(what, "not a JSON object");
  try {
    if (json.value("f", 0) > record_format) {
      return make_error(
          ErrorCode::unsupported,
          "the " + std::string(what) + " record was written by a newer version of Hansa; upgrade this node");
    }
    Record record;
    Fields fields(std::move(json));
    HANSA_CHECK(read_fields(fields, record));
    fields.finish(record);
    return record;
  } catch (const Json::exception& error) {
    return damaged(what, error.what());
  }
}

template <class Record, class ReadFields>
Result<Record> decoded(std::string_view what, std::string_view value, ReadFields read_fields) {
  return decoded_json<Record>(what, Json::parse(value, nullptr, false), read_fields);
}

}  // namespace hansa::catalog::json
