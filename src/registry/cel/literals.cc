#include "registry/cel/literals.h"

#include "registry/cel/text.h"

#include "base/strings.h"

namespace hansa::cel {
namespace {

bool remove_letter(std::string_view& text, std::string_view letters) {
  if (text.empty() || !letters.contains(text.front())) return false;
  text.remove_prefix(1);
  return true;
}

void append_code_point(std::string& out, std::uint32_t code) {
  const unsigned tail = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  const unsigned lead = tail == 0 ? 0 : 0xFF80U >> tail;
  out += static_cast<char>(lead | code >> (6 * tail));
  for (unsigned i = tail; i-- > 0;) out += static_cast<char>(0x80U | (code >> (6 * i) & 0x3FU));
}

// Moves one escape sequence, which starts after its backslash, from `text` to `out`. Returns false if it is invalid.
bool decode_escape(std::string_view& text, bool bytes, std::string& out) {
  constexpr std::string_view names = "abfnrtv\\?\"'`";
  constexpr std::string_view meanings = "\a\b\f\n\r\t\v\\?\"'`";
  const char letter = text.front();
  if (remove_letter(text, names)) {
    out += meanings[names.find(letter)];
    return true;
  }
  const bool unicode = letter == 'u' || letter == 'U';
  const bool hexadecimal = remove_letter(text, "xXuU");
  const std::size_t digits = letter == 'U' ? 8 : letter == 'u' ? 4 : hexadecimal ? 2 : 3;
  const auto code = strings::parse_number<std::uint32_t>(text.substr(0, digits), hexadecimal ? 16 : 8);
  if (!code || text.size() < digits || (bytes && unicode)) return false;
  if (*code > (unicode ? 0x10FFFFU : 0xFFU) || (*code >= 0xD800 && *code <= 0xDFFF)) return false;
  text.remove_prefix(digits);
  if (bytes) {
    out += static_cast<char>(*code);
  } else {
    append_code_point(out, *code);
  }
  return true;
}

}  // namespace

Result<Value> number_literal(std::string_view text) {
  std::string digits(text);
  const std::size_t start = text.starts_with('-') ? 1 : 0;
  const bool hexadecimal = text.substr(start).starts_with("0x");
  if (hexadecimal) digits.erase(start, 2);
  const int base = hexadecimal ? 16 : 10;
  if (digits.ends_with('u') || digits.ends_with('U')) {
    digits.pop_back();
    if (const auto number = strings::parse_number<std::uint64_t>(digits, base)) return Value::unsigned_integer(*number);
  } else if (!hexadecimal && digits.find_first_of(".eE") != std::string::npos) {
    if (const auto number = strings::parse_number<double>(digits)) return Value::real(*number);
  } else if (const auto number = strings::parse_number<std::int64_t>(digits, base)) {
    return Value::integer(*number);
  }
  return make_error(ErrorCode::invalid, "the number is malformed or out of range");
}

Result<Value> quoted_literal(std::string_view text) {
  const bool bytes = remove_letter(text, "bB");
  const bool raw = remove_letter(text, "rR");
  const std::size_t quotes = text.starts_with("'''") || text.starts_with(R"(""")") ? 3 : 1;
  text = text.substr(quotes, text.size() - 2 * quotes);
  std::string out;
  while (!text.empty()) {
    const char next = text.front();
    text.remove_prefix(1);
    if (raw || next != '\\') {
      out += next;
    } else if (text.empty() || !decode_escape(text, bytes, out)) {
      return make_error(ErrorCode::invalid, R"(the string has an invalid escape sequence; write \\ for a backslash)");
    }
  }
  return bytes ? Value::bytes(std::move(out)) : Value::string(std::move(out));
}

}  // namespace hansa::cel
