// Parses the Range header field of a request (RFC 9110, 14.1.2).
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace hansa::http {

// The maximum number of ranges in one field. podman asks for up to 1,024 parts of a zstd:chunked layer at once.
inline constexpr std::size_t max_ranges = 1024;

struct ByteRange {
  std::uint64_t offset = 0;
  std::uint64_t length = 0;  // Never 0.
  bool operator==(const ByteRange&) const = default;
};

enum class RangeOutcome : std::uint8_t {
  none,           // The field is absent, malformed or has an unknown unit. Respond 200 with the whole content.
  unsatisfiable,  // No range overlaps the content. Respond 416 with "Content-Range: bytes */SIZE".
  ranges,         // Respond 206.
  too_many,       // There are more than max_ranges. Respond 400.
};

struct Ranges {
  RangeOutcome outcome = RangeOutcome::none;
  // The ranges in request order, clamped to the size. Overlapping ranges are merged into the first of them, but
  // adjacent ones stay separate. Ranges beyond the end are dropped.
  std::vector<ByteRange> list;
};

// Parses a Range value such as "bytes=0-99,-1" for content of `size` bytes. Pass an empty `field` if there is none.
Ranges parse_ranges(std::string_view field, std::uint64_t size);

}  // namespace hansa::http
