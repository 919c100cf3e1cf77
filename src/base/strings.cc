#include "base/strings.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

#include <algorithm>

namespace hansa::strings {
namespace {

absl::string_view to_absl(std::string_view text) {
  return {text.data(), text.size()};
}

}  // namespace

std::string lower(std::string_view text) {
  return absl::AsciiStrToLower(to_absl(text));
}

std::string upper(std::string_view text) {
  return absl::AsciiStrToUpper(to_absl(text));
}

bool equal_ignoring_case(std::string_view a, std::string_view b) {
  return absl::EqualsIgnoreCase(to_absl(a), to_absl(b));
}

std::string_view trim(std::string_view text, std::string_view characters) {
  text.remove_prefix(std::min(text.find_first_not_of(characters), text.size()));
  return trim_end(text, characters);
}

std::string_view trim_end(std::string_view text, std::string_view characters) {
  return text.substr(0, text.find_last_not_of(characters) + 1);
}

std::vector<std::string_view> split(std::string_view text, char separator) {
  if (text.empty()) return {text};  // Abseil finds no part in a view of a null pointer.
  std::vector<std::string_view> parts;
  for (const absl::string_view part : absl::StrSplit(to_absl(text), separator))
    parts.emplace_back(part.data(), part.size());
  return parts;
}

std::string join(std::span<const std::string> parts, std::string_view separator) {
  return absl::StrJoin(parts, to_absl(separator));
}

void append_item(std::string& list, std::string_view separator, std::string_view item) {
  if (!list.empty()) list += separator;
  list += item;
}

std::string replace_all(std::string_view text, std::string_view from, std::string_view to) {
  return absl::StrReplaceAll(to_absl(text), {{to_absl(from), to_absl(to)}});
}

}  // namespace hansa::strings
