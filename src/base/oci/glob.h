// Glob patterns for repository names, as in zot's configuration (the rules of doublestar v4).
//
//   *       Any sequence of characters within one path component.
//   **      As a whole component, zero or more components, so "a/**" matches "a". Elsewhere the same as *.
//   ?       Any one character except '/'.
//   [a-z]   One character in the class, or outside it for [!a-z] and [^a-z]. Never matches '/'.
//   {a,b}   Either alternative. Alternatives may nest and may contain '/'.
//   \x      The literal character x.
//
// A pattern must match the whole name. Matching time is proportional to pattern length times name length.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"

namespace hansa::oci {

inline constexpr std::size_t max_glob = 1024;              // Maximum pattern length in bytes.
inline constexpr std::size_t max_glob_alternatives = 256;  // Maximum number of patterns after brace expansion.

// A compiled pattern. Immutable and thread-safe.
class Glob {
 public:
  // Fails with invalid(config) on an unterminated bracket, brace or escape, an empty class, or an exceeded limit.
  static Result<Glob> compile(std::string_view pattern);
  bool matches(std::string_view name) const;
  // Fails with invalid(config) if no repository name can match the pattern, or one of its alternatives.
  Result<void> require_matchable() const;
  const std::string& text() const { return text_; }

  struct Token {
    enum class Kind : std::uint8_t { literal, any, star, one_of } kind = Kind::literal;
    char literal = 0;
    bool negated = false;
    std::vector<std::pair<char, char>> ranges;
  };
  struct Component {
    bool any_depth = false;  // "**"
    std::vector<Token> tokens;
  };

 private:
  using Pattern = std::vector<Component>;  // One result of brace expansion.
  std::string text_;
  std::vector<Pattern> alternatives_;
};

}  // namespace hansa::oci
