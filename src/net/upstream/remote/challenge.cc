#include "net/upstream/remote/challenge.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "net/http/protocol/text.h"

namespace hansa::upstream::remote {
namespace {

// These functions remove what they read from `text`.
void skip_any(std::string_view& text, std::string_view characters) {
  text.remove_prefix(std::min(text.find_first_not_of(characters), text.size()));
}

std::string_view take_until(std::string_view& text, std::string_view delimiters) {
  const std::string_view word = text.substr(0, text.find_first_of(delimiters));
  text.remove_prefix(word.size());
  return word;
}

std::string take_value(std::string_view& text) {
  if (!text.starts_with('"')) return std::string(take_until(text, ", \t"));
  std::string value;
  std::size_t at = 1;
  for (; at < text.size() && text[at] != '"'; ++at) {
    if (text[at] == '\\' && at + 1 < text.size()) ++at;
    value += text[at];
  }
  text.remove_prefix(std::min(at + 1, text.size()));
  return value;
}

// One header can hold several challenges. A word that no '=' follows begins the next one.
void append_challenges(std::string_view text, std::vector<Challenge>& challenges) {
  bool in_bearer = false;
  for (skip_any(text, ", \t"); !text.empty(); skip_any(text, ", \t")) {
    const std::string_view word = take_until(text, "=, \t");
    skip_any(text, " \t");
    if (!text.starts_with('=')) {
      in_bearer = http::same_name(word, "Bearer");
      if (in_bearer) challenges.push_back({.scheme = Challenge::Scheme::bearer});
      if (http::same_name(word, "Basic")) challenges.push_back({.scheme = Challenge::Scheme::basic});
      continue;
    }
    skip_any(text, "= \t");
    const std::string value = take_value(text);
    if (!in_bearer) continue;
    if (http::same_name(word, "realm")) challenges.back().realm = value;
    if (http::same_name(word, "service")) challenges.back().service = value;
    if (http::same_name(word, "scope")) challenges.back().scope = value;
  }
}

}  // namespace

std::optional<Challenge> parse_challenge(const io::HttpHeaders& headers) {
  std::vector<Challenge> challenges;
  for (const auto& [name, value] : headers) {
    if (http::same_name(name, "WWW-Authenticate")) append_challenges(value, challenges);
  }
  std::optional<Challenge> basic;
  for (Challenge& challenge : challenges) {
    if (!challenge.realm.empty()) return std::move(challenge);
    if (challenge.scheme == Challenge::Scheme::basic) basic = std::move(challenge);
  }
  return basic;
}

}  // namespace hansa::upstream::remote
