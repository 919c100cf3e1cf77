#include "base/oci/glob.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "base/oci/name.h"
#include "base/strings.h"

namespace hansa::oci {
namespace {

using Token = Glob::Token;
using Component = Glob::Component;

Error bad_pattern(std::string_view pattern, std::string_view reason) {
  return make_error(ErrorCode::invalid, Subject::config,
                    "\"" + std::string(pattern) + "\" is not a valid pattern: " + std::string(reason));
}

// Returns the index of the ']' that closes the class opened at `at`, or npos. "[]" is an empty class.
std::size_t class_end(std::string_view text, std::size_t at) {
  for (std::size_t i = at + 1; i < text.size(); ++i) {
    if (text[i] == '\\') {
      ++i;
    } else if (text[i] == ']') {
      return i;
    }
  }
  return std::string_view::npos;
}

struct Brace {
  std::size_t open = 0;
  std::size_t close = 0;
  std::vector<std::string> choices;
};

// Returns the first outermost brace group, if any. Fails if braces or brackets are unbalanced.
Result<std::optional<Brace>> first_brace(std::string_view text) {
  Brace found;
  std::size_t depth = 0;
  std::string choice;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    std::size_t length = 1;
    if (c == '\\') {
      length = std::min<std::size_t>(2, text.size() - i);
    } else if (c == '[') {
      const std::size_t end = class_end(text, i);
      if (end == std::string_view::npos) return bad_pattern(text, "'[' is never closed");
      length = end - i + 1;
    } else if (c == '{') {
      if (depth++ == 0) {
        found.open = i;
        continue;
      }
    } else if (c == '}') {
      if (depth == 0) return bad_pattern(text, "'}' without '{'");
      if (--depth == 0) {
        found.close = i;
        found.choices.push_back(choice);
        return std::optional(found);
      }
    } else if (c == ',' && depth == 1) {
      found.choices.push_back(std::exchange(choice, {}));
      continue;
    }
    if (depth > 0) choice += text.substr(i, length);
    i += length - 1;
  }
  if (depth > 0) return bad_pattern(text, "'{' is never closed");
  return std::optional<Brace>();
}

// Expands braces, so "a{b,c}" becomes "ab" and "ac".
Result<std::vector<std::string>> expand(std::string_view pattern) {
  std::vector<std::string> open{std::string(pattern)};
  std::vector<std::string> done;
  while (!open.empty()) {
    const std::string text = std::move(open.back());
    open.pop_back();
    HANSA_TRY(const auto brace, first_brace(text));
    if (!brace) {
      done.push_back(text);
    } else {
      for (const auto& choice : brace->choices) {
        open.push_back(text.substr(0, brace->open) + choice + text.substr(brace->close + 1));
      }
    }
    if (open.size() + done.size() > max_glob_alternatives) {
      return bad_pattern(pattern, fmt::format("its braces expand to more than {} patterns", max_glob_alternatives));
    }
  }
  return done;
}

Result<Token> compile_class(std::string_view inside) {
  Token token{.kind = Token::Kind::one_of, .ranges = {}};
  if (!inside.empty() && (inside.front() == '!' || inside.front() == '^')) {
    token.negated = true;
    inside.remove_prefix(1);
  }
  if (inside.empty()) return bad_pattern(inside, "an empty class []");
  std::size_t i = 0;
  const auto next = [&]() -> char {
    if (inside[i] == '\\' && i + 1 < inside.size()) ++i;
    return inside[i++];
  };
  while (i < inside.size()) {
    const char low = next();
    char high = low;
    if (i + 1 < inside.size() && inside[i] == '-') {
      ++i;
      high = next();
    }
    if (high < low) return bad_pattern(inside, "a range of a class runs backwards");
    token.ranges.emplace_back(low, high);
  }
  return token;
}

Result<Component> compile_component(std::string_view text) {
  Component component;
  if (text == "**") {
    component.any_depth = true;
    return component;
  }
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '*') {
      const bool again = !component.tokens.empty() && component.tokens.back().kind == Token::Kind::star;
      if (!again) component.tokens.push_back({.kind = Token::Kind::star, .ranges = {}});
    } else if (c == '?') {
      component.tokens.push_back({.kind = Token::Kind::any, .ranges = {}});
    } else if (c == '[') {
      const std::size_t end = class_end(text, i);
      if (end == std::string_view::npos) return bad_pattern(text, "'[' is never closed within its path component");
      HANSA_TRY(auto token, compile_class(text.substr(i + 1, end - i - 1)));
      component.tokens.push_back(std::move(token));
      i = end;
    } else {
      if (c == '\\' && ++i == text.size()) return bad_pattern(text, "it ends with a lone backslash");
      component.tokens.push_back({.kind = Token::Kind::literal, .literal = text[i], .ranges = {}});
    }
  }
  return component;
}

bool glob_matches(const Token& token, char c) {
  switch (token.kind) {
    case Token::Kind::literal: return token.literal == c;
    case Token::Kind::any: return true;
    case Token::Kind::star: return false;
    case Token::Kind::one_of: break;
  }
  const bool inside =
      std::ranges::any_of(token.ranges, [c](const auto& range) { return range.first <= c && c <= range.second; });
  return inside != token.negated;
}

// Backtracks only to the most recent star, because retrying an earlier one cannot produce more matches.
bool glob_matches(const std::vector<Token>& tokens, std::string_view text) {
  std::size_t t = 0;
  std::size_t i = 0;
  std::size_t star = std::string_view::npos;
  std::size_t star_text = 0;
  while (i < text.size()) {
    if (t < tokens.size() && tokens[t].kind == Token::Kind::star) {
      star = t++;
      star_text = i;
    } else if (t < tokens.size() && glob_matches(tokens[t], text[i])) {
      ++t;
      ++i;
    } else if (star != std::string_view::npos) {
      t = star + 1;
      i = ++star_text;
    } else {
      return false;
    }
  }
  while (t < tokens.size() && tokens[t].kind == Token::Kind::star) ++t;
  return t == tokens.size();
}

bool glob_matches(const std::vector<Component>& pattern, const std::vector<std::string_view>& parts) {
  // reach[j] is true if the components so far match the first j parts.
  std::vector<bool> reach(parts.size() + 1, false);
  reach[0] = true;
  for (const Component& component : pattern) {
    std::vector<bool> next(parts.size() + 1, false);
    if (component.any_depth) {
      bool any = false;
      for (std::size_t j = 0; j <= parts.size(); ++j) next[j] = any = any || reach[j];
    } else {
      for (std::size_t j = 0; j < parts.size(); ++j) next[j + 1] = reach[j] && glob_matches(component.tokens, parts[j]);
    }
    reach = std::move(next);
  }
  return reach[parts.size()];
}

// Returns text that the component matches. It prefers letters and digits, which are valid anywhere in a name.
std::string example_of(const Component& component) {
  constexpr std::string_view characters = "abcdefghijklmnopqrstuvwxyz0123456789-_.";
  std::string text = component.any_depth ? "a" : "";
  for (const Token& token : component.tokens) {
    const auto fits = [&token](char c) { return token.kind == Token::Kind::star || glob_matches(token, c); };
    const auto found = std::ranges::find_if(characters, fits);
    text += found != characters.end() ? *found : '?';
  }
  return text;
}

}  // namespace

Result<Glob> Glob::compile(std::string_view pattern) {
  if (pattern.empty()) return bad_pattern(pattern, "it is empty");
  if (pattern.size() > max_glob) return bad_pattern(pattern, fmt::format("it is longer than {} bytes", max_glob));
  Glob glob;
  glob.text_ = pattern;
  HANSA_TRY(const auto texts, expand(pattern));
  for (const auto& text : texts) {
    Pattern alternative;
    for (const auto part : strings::split(text, '/')) {
      auto component = compile_component(part);
      if (!component) return bad_pattern(pattern, component.error().message);
      alternative.push_back(std::move(*component));
    }
    glob.alternatives_.push_back(std::move(alternative));
  }
  return glob;
}

Result<void> Glob::require_matchable() const {
  for (const Pattern& alternative : alternatives_) {
    if (std::ranges::all_of(alternative,
                            [](const Component& one) { return RepositoryName::parse(example_of(one)).has_value(); }))
      continue;
    return make_error(ErrorCode::invalid, Subject::config,
                      fmt::format("{}\"{}\" can match no repository, because a name has only lower-case letters and "
                                  "digits with . _ - or / between them; write one glob such as \"app-*\" per entry",
                                  alternatives_.size() > 1 ? "an alternative of " : "", text_));
  }
  return {};
}

bool Glob::matches(std::string_view name) const {
  const auto parts = strings::split(name, '/');
  return std::ranges::any_of(alternatives_, [&parts](const Pattern& pattern) { return glob_matches(pattern, parts); });
}

}  // namespace hansa::oci
