#include "extensions/trust/cbor_item.h"

#include <cbor.h>

#include <limits>
#include <set>
#include <tuple>

namespace hansa::trust {
namespace {

using CborKind = CborItem::Kind;

// What one call of the decoder has reported.
struct CborHead {
  CborKind kind = CborKind::other;
  std::uint64_t argument = 0;  // A value, a length or a count.
  bool negative = false;
  bool indefinite = false;
  const char* data = nullptr;
};

template <CborKind kind, bool negative = false>
constexpr auto on_number = [](void* head, auto argument) {
  *static_cast<CborHead*>(head) = {.kind = kind, .argument = argument, .negative = negative};
};
template <CborKind kind>
constexpr auto on_string = [](void* head, cbor_data data, auto size) {
  *static_cast<CborHead*>(head) = {.kind = kind, .argument = size, .data = reinterpret_cast<const char*>(data)};
};
void on_indefinite(void* head) {
  static_cast<CborHead*>(head)->indefinite = true;
}

cbor_callbacks head_callbacks() {
  cbor_callbacks on = cbor_empty_callbacks;
  on.uint8 = on_number<CborKind::integer>;
  on.uint16 = on_number<CborKind::integer>;
  on.uint32 = on_number<CborKind::integer>;
  on.uint64 = on_number<CborKind::integer>;
  on.negint8 = on_number<CborKind::integer, true>;
  on.negint16 = on_number<CborKind::integer, true>;
  on.negint32 = on_number<CborKind::integer, true>;
  on.negint64 = on_number<CborKind::integer, true>;
  on.array_start = on_number<CborKind::array>;
  on.map_start = on_number<CborKind::map>;
  on.tag = on_number<CborKind::tag>;
  on.byte_string = on_string<CborKind::bytes>;
  on.string = on_string<CborKind::text>;
  on.byte_string_start = on.string_start = on.indef_array_start = on.indef_map_start = on.indef_break = on_indefinite;
  return on;
}

bool has_unique_keys(const CborItem& map) {
  std::set<std::tuple<CborKind, std::int64_t, std::string_view>> seen;
  for (std::size_t i = 0; i < map.items.size(); i += 2) {
    if (!seen.emplace(map.items[i].kind, map.items[i].number, map.items[i].string).second) return false;
  }
  return true;
}

class CborDecoder {
 public:
  explicit CborDecoder(std::string_view input) : rest_(input) {}
  bool at_end() const { return rest_.empty(); }

  bool read(CborItem& item, std::size_t depth) {
    CborHead head;
    if (depth > max_cbor_depth || ++items_ > max_cbor_items || !read_head(head)) return false;
    item.kind = head.kind;
    const auto number = static_cast<std::int64_t>(head.argument);
    std::uint64_t children = 0;
    switch (head.kind) {
      case CborKind::other: break;
      case CborKind::integer: item.number = head.negative ? -1 - number : number; break;
      case CborKind::bytes:
      case CborKind::text: item.string = {head.data, head.argument}; break;
      case CborKind::array: children = head.argument; break;
      case CborKind::map: children = 2 * head.argument; break;
      case CborKind::tag:
        item.number = number;
        children = 1;
        break;
    }
    for (std::uint64_t i = 0; i < children; ++i) {
      if (!read(item.items.emplace_back(), depth + 1)) return false;
    }
    return item.kind != CborKind::map || has_unique_keys(item);
  }

 private:
  bool read_head(CborHead& head) {
    if (rest_.empty()) return false;
    const cbor_decoder_result result =
        cbor_stream_decode(reinterpret_cast<cbor_data>(rest_.data()), rest_.size(), &callbacks_, &head);
    if (result.status != CBOR_DECODER_FINISHED || head.indefinite || result.read > rest_.size()) return false;
    if (head.argument > std::uint64_t{std::numeric_limits<std::int64_t>::max()}) return false;
    if (head.data != nullptr && head.argument >= result.read) return false;
    rest_.remove_prefix(result.read);
    return true;
  }

  const cbor_callbacks callbacks_ = head_callbacks();
  std::string_view rest_;
  std::size_t items_ = 0;
};

const CborItem* value_at(const CborItem& map, const CborItem& key) {
  for (std::size_t i = 0; map.kind == CborKind::map && i < map.items.size(); i += 2) {
    const CborItem& candidate = map.items[i];
    if (candidate.kind == key.kind && candidate.number == key.number && candidate.string == key.string) {
      return &map.items[i + 1];
    }
  }
  return nullptr;
}

}  // namespace

const CborItem* CborItem::find(std::int64_t label) const {
  return value_at(*this, {.kind = Kind::integer, .number = label});
}

const CborItem* CborItem::find(std::string_view label) const {
  return value_at(*this, {.kind = Kind::text, .string = label});
}

std::optional<CborItem> decode_cbor(std::string_view input) {
  CborDecoder decoder(input);
  CborItem item;
  if (!decoder.read(item, 0) || !decoder.at_end()) return std::nullopt;
  return item;
}

}  // namespace hansa::trust
