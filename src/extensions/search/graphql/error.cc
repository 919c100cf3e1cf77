#include "extensions/search/graphql/error.h"

#include <utility>

#include "extensions/search/graphql/limits.h"

namespace hansa::graphql {
namespace {

constexpr std::size_t max_quoted_bytes = 80;

bool continues_code_point(char byte) {
  return (static_cast<unsigned char>(byte) & 0xC0U) == 0x80U;
}

}  // namespace

Location locate(std::string_view document, Offset offset) {
  Location location;
  char previous = 0;
  for (const char byte : document.substr(0, offset)) {
    if (byte == '\r' || byte == '\n') {
      if (byte == '\r' || previous != '\r') ++location.line;
      location.column = 1;
    } else if (!continues_code_point(byte)) {
      ++location.column;
    }
    previous = byte;
  }
  return location;
}

void ErrorList::add(std::string message, std::optional<Offset> offset, std::string_view code) {
  if (errors_.size() >= max_errors) return;
  errors_.push_back({.message = std::move(message), .code = code});
  if (offset) errors_.back().location = locate(document_, *offset);
}

std::string in_quotes(std::string_view text) {
  if (text.size() <= max_quoted_bytes) return '"' + std::string(text) + '"';
  std::size_t end = max_quoted_bytes;
  while (end > 0 && continues_code_point(text[end])) --end;
  return '"' + std::string(text.substr(0, end)) + "...\"";
}

}  // namespace hansa::graphql
