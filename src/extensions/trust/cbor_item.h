// Decodes the CBOR (RFC 8949) of a COSE envelope. Private to this module.
//
// It uses the streaming decoder of libcbor, because cbor_load() allocates as many elements as the input announces.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace hansa::trust {

inline constexpr std::size_t max_cbor_depth = 16;
inline constexpr std::size_t max_cbor_items = 1024;

struct CborItem {
  enum class Kind : std::uint8_t { other, integer, bytes, text, array, map, tag };
  Kind kind = Kind::other;
  std::int64_t number = 0;           // The value of an integer or of a tag.
  std::string_view string = {};      // Points into the input.
  std::vector<CborItem> items = {};  // The elements, the keys and values in turn, or the tagged item.

  // Return the value of a key in a map, or null.
  const CborItem* find(std::int64_t label) const;
  const CborItem* find(std::string_view label) const;
};

// Returns nullopt unless `input` is exactly one item within the limits, with definite lengths and unique keys.
std::optional<CborItem> decode_cbor(std::string_view input);

}  // namespace hansa::trust
