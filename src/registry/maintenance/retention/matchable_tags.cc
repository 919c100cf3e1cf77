// Finds tag patterns that can match nothing. A namespace refuses them, so a finding must be certain. RE2 does not
// publish its parser, so this file follows the structure of a valid expression and asks RE2 about single characters.
#include <re2/re2.h>

#include <string>
#include <vector>

#include "registry/maintenance/retention/retention.h"

namespace hansa::maintenance {
namespace {

// A set of the places in a tag that a match may have reached.
using TagPlaces = unsigned;
constexpr TagPlaces tag_start = 1;
constexpr TagPlaces tag_inside = 2;
constexpr TagPlaces tag_end = 4;

// `atom` is an anchor, or stands for one character.
TagPlaces places_after(const std::string& atom, TagPlaces before) {
  if (atom == "^" || atom == "\\A") return before & tag_start;
  if (atom == "$" || atom == "\\z") return (before & ~tag_start) != 0 ? tag_end : 0;
  if (atom == "\\b" || atom == "\\B") return before;
  const re2::RE2 one(atom, re2::RE2::Quiet);
  const bool fits_anywhere =
      !one.ok() || re2::RE2::PartialMatch("_0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz", one);
  const TagPlaces fitting = fits_anywhere ? tag_start | tag_inside : re2::RE2::PartialMatch(".-", one) ? tag_inside : 0;
  return (before & fitting) != 0 ? tag_inside : 0;
}

bool may_match_a_tag(const std::string& expression) {
  static const re2::RE2 next_token(
      R"re((?s)(\((?:\?P?<\w+>|\?[a-zA-Z-]*:?)?)re"             // The start of a group,
      R"re(|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\])re"           // a class,
      R"re(|\\(?:[pPx]\{[^}]*\}|[pP].|x..|[0-7]{1,3}|.)|.))re"  // an escape or a character,
      R"re(((?:[*+?]|\{\d+(?:,\d*)?\})\??)?)re");               // and its repetition.
  if (expression.contains("\\Q")) return true;
  struct Group {
    TagPlaces entered = 0;
    TagPlaces left = 0;  // Through its earlier alternatives.
  };
  TagPlaces places = tag_start | tag_inside;
  std::vector<Group> open{{places}};
  re2::StringPiece rest(expression);
  for (std::string token, repetition; re2::RE2::Consume(&rest, next_token, &token, &repetition);) {
    TagPlaces before = places;
    if (token.starts_with('(')) {
      open.push_back({places});
    } else if (token == "|") {
      open.back().left |= places;
      places = open.back().entered;
    } else if (token == ")" && open.size() > 1) {
      before = open.back().entered;
      places |= open.back().left;
      open.pop_back();
    } else {
      places = places_after(token, places);
    }
    if (repetition.starts_with('*') || repetition.starts_with('?') || repetition.starts_with("{0")) places |= before;
  }
  return (places | open.back().left) != 0;
}

}  // namespace

Result<void> TagPattern::require_matchable() const {
  if (may_match_a_tag(text_)) return {};
  return make_error(ErrorCode::invalid, Subject::config,
                    "\"" + text_ +
                        "\" can match no tag, because a tag has only letters, digits and _ . - and does not start with "
                        ". or -; write a regular expression such as \"^(v1|v2)$\"");
}

}  // namespace hansa::maintenance
