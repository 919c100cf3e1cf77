// The errors for a repository or an image that is missing. One that the caller may not read gets the same.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace hansa::api::search {

inline constexpr std::string_view unknown_repository = "repo metadata not found for given repo name";

inline bool is_missing_or_hidden(const Error& error) {
  return error.code == ErrorCode::denied || error.code == ErrorCode::not_found;
}

// Returns the error with zot's text. zot has different texts for a missing repository in different queries.
inline Error lookup_error(Error error, std::string_view repository_text, const std::string& image = {}) {
  if (!is_missing_or_hidden(error)) return error;
  const bool only_image = error.code == ErrorCode::not_found && error.subject == Subject::manifest;
  return make_error(ErrorCode::not_found, only_image ? "can't find image: " + image : std::string(repository_text));
}

}  // namespace hansa::api::search
