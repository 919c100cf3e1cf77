// The format of a registry: one number that says which versions of Hansa may use its data (docs/design/formats.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "catalog/records/records.h"

namespace hansa::catalog {

// The newest format that this version supports.
inline constexpr std::uint32_t newest_format = 4;

inline constexpr std::string_view format_key = "format";

// Every version must be able to read this record, so its layout never changes.
struct FormatRecord : RecordBase {
  static const Codec<FormatRecord> codec;
  std::uint32_t number = first_format;
};

// Fails with ErrorCode::unsupported if `format` is newer than `supported`. `what` names the data in the message.
Result<void> check_format(std::string_view what, std::uint64_t format, std::uint32_t supported = newest_format);

}  // namespace hansa::catalog
