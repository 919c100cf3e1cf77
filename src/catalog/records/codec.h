// Converts records to and from the values in the metadata store. A record type names its codec in a static member, and
// the source file with its list of fields defines that member (record_json.h):
//
//   struct Note : catalog::RecordBase {
//     static const catalog::Codec<Note> codec;
//     std::string text;
//   };
//   constinit const catalog::Codec<Note> Note::codec = catalog::json::codec<Note>("note");
//
// Thread safety: the functions keep no state.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace hansa::catalog {

// The functions are pointers, so that only one source file compiles the JSON code of a record.
template <class Record>
struct Codec {
  std::string_view name;  // What error messages call the record.
  // Returns the value that the commit with the id `operation` stores for the record.
  std::string (*write)(const Record& record, std::string_view operation);
  Result<Record> (*read)(std::string_view value);
};

template <class Record>
concept HasCodec = requires { Record::codec; };

// Returns the value with the operation id that the record has. Planners use put_record() or Draft instead, which store
// the id of their own commit.
template <HasCodec Record>
std::string encode(const Record& record) {
  return Record::codec.write(record, record.operation);
}

// Fails with ErrorCode::corrupt if the value is malformed, and with ErrorCode::unsupported if it has a newer format.
template <HasCodec Record>
Result<Record> decode(std::string_view value) {
  return Record::codec.read(value);
}

}  // namespace hansa::catalog
