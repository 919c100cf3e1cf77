#include "extensions/search/tag_grams.h"

#include <absl/strings/ascii.h>
#include <fmt/core.h>

#include <algorithm>

namespace hansa::search {
namespace {

bool may_be_in_tag(char c) {
  return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '_' || c == '.' || c == '-';
}

}  // namespace

std::string grams_of(std::string_view tag) {
  std::string grams;
  for (std::size_t at = 0; at < tag.size(); ++at) grams.append(tag.substr(at, gram_size)).append(" ");
  return grams;
}

std::string gram_query(std::string_view part) {
  if (!std::ranges::all_of(part, may_be_in_tag)) return std::string(gram_size + 1, '0');  // No term is that long.
  if (part.size() < gram_size) return fmt::format(R"("{}"*)", part);
  std::string query;
  for (std::size_t at = 0; at < part.size(); at += gram_size) {
    query += fmt::format(R"("{}" )", part.substr(std::min(at, part.size() - gram_size), gram_size));
  }
  return query;
}

}  // namespace hansa::search
