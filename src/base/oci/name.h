// Validated repository names, tags and references, as defined by the distribution specification.
#pragma once

#include <compare>
#include <functional>
#include <string>
#include <string_view>
#include <variant>

#include "base/oci/digest.h"
#include "base/result.h"

namespace hansa::oci {

// In bytes. The specification advises at most 255 for host and name together.
inline constexpr std::size_t max_repository_name = 255;

// A name that matches [a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/...)* (spec.md, "Pulling manifests"). It cannot contain ':' or
// '@', so record keys need no escaping.
class RepositoryName {
 public:
  RepositoryName() = default;
  static Result<RepositoryName> parse(std::string_view text);  // Fails with invalid(name).
  const std::string& text() const { return text_; }
  auto operator<=>(const RepositoryName&) const = default;
  bool operator==(const RepositoryName&) const = default;

 private:
  std::string text_;
};

// A tag that matches [a-zA-Z0-9_][a-zA-Z0-9._-]{0,127}.
class Tag {
 public:
  Tag() = default;
  static Result<Tag> parse(std::string_view text);  // Fails with invalid(tag).
  const std::string& text() const { return text_; }
  auto operator<=>(const Tag&) const = default;
  bool operator==(const Tag&) const = default;

 private:
  std::string text_;
};

// The tag or digest that follows /manifests/ in a URL.
using Reference = std::variant<Tag, Digest>;
// Parses `text` as a digest if it contains ':', and as a tag otherwise. Fails with invalid(digest) or invalid(tag).
Result<Reference> parse_reference(std::string_view text);
std::string to_string(const Reference& reference);

}  // namespace hansa::oci

template <>
struct std::hash<hansa::oci::RepositoryName> {
  std::size_t operator()(const hansa::oci::RepositoryName& name) const noexcept {
    return std::hash<std::string>{}(name.text());
  }
};
