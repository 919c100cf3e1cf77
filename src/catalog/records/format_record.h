// The format of a registry: one number that says which versions of Hansa may use its data (docs/design/formats.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/json.h"
#include "base/version.h"
#include "catalog/records/key_names.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

inline constexpr std::string_view format_key = key_name::format;

// The field that has the number, in the record and in files.
inline constexpr const char* format_field = "released_format";

// Every version must be able to read this record, so its layout never changes.
struct FormatRecord : RecordBase {
  static const Codec<FormatRecord> codec;
  std::uint32_t number = 0;
  std::string registry;  // A random id from the creation of the registry. A restored registry has its own.
};

// Fails with ErrorCode::unsupported if `format` is 0, which is a missing number, or newer than `supported`. `what`
// names the data in the message.
Result<void> check_format(std::string_view what, std::uint64_t format, std::uint32_t supported = newest_format);
// Checks the format of a JSON file. What is not an object passes, so that its decoder reports the damage.
Result<void> check_format_of_file(std::string_view location, const Json& content);

}  // namespace hansa::catalog
