#include "net/http/protocol/request_id.h"

#include <algorithm>

#include "net/http/protocol/text.h"

namespace hansa::http {
namespace {

bool is_request_id(std::string_view text) {
  const auto is_allowed = [](char c) {
    return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || std::string_view("-_.:=+/@").contains(c);
  };
  return !text.empty() && text.size() <= max_request_id && std::ranges::all_of(text, is_allowed);
}

std::string_view trace_id_of(std::string_view field) {
  constexpr std::string_view form = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
  const auto fits = [](char c, char wanted) {
    return wanted == 'x' ? is_digit(c) || (c >= 'a' && c <= 'f') : c == '-';
  };
  if (!std::ranges::equal(field.substr(0, form.size()), form, fits) || field.starts_with("ff")) return {};
  // Only a later version may have further fields.
  if (field.size() > form.size() && (field.starts_with("00") || field[form.size()] != '-')) return {};
  const std::string_view trace = field.substr(3, 32);
  const std::string_view parent = field.substr(36, 16);
  const auto is_zero = [](std::string_view id) { return id.find_first_not_of('0') == std::string_view::npos; };
  return is_zero(trace) || is_zero(parent) ? std::string_view() : trace;
}

// The finalizer of SplitMix64, which maps different values to different values.
std::uint64_t scrambled(std::uint64_t value) {
  value = (value ^ (value >> 30U)) * 0xbf58476d1ce4e5b9ULL;
  value = (value ^ (value >> 27U)) * 0x94d049bb133111ebULL;
  return value ^ (value >> 31U);
}

}  // namespace

std::string_view received_request_id(const Headers& headers) {
  if (const auto id = headers.get(request_id_header); id && is_request_id(*id)) return *id;
  const auto parent = headers.get("traceparent");
  return parent ? trace_id_of(*parent) : std::string_view();
}

RequestIds::RequestIds(io::Random* random)
    : next_(random != nullptr ? random->next() : 1), key_(random != nullptr ? random->next() : 0) {}

std::string RequestIds::id_for(const Headers& headers) {
  if (const std::string_view received = received_request_id(headers); !received.empty()) return std::string(received);
  // With the key, the IDs do not show how many requests the node serves.
  std::uint64_t bits = scrambled(scrambled(next_.fetch_add(1, std::memory_order_relaxed)) ^ key_);
  std::string id(13, '0');  // In base 32, the ID fits into a string without an allocation.
  for (char& digit : id) {
    digit = "0123456789abcdefghjkmnpqrstvwxyz"[bits % 32];
    bits /= 32;
  }
  return id;
}

}  // namespace hansa::http
