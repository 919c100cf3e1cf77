// Translates the arguments of zot's queries into typed queries, by zot's rules and with zot's error texts.
// All functions are pure. They fail with ErrorCode::invalid.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "base/result.h"
#include "extensions/search/graphql/operation.h"
#include "extensions/search/search.h"

namespace hansa::api::search {

// Returns which expensive parts of a result the selection of `field` needs.
hansa::search::Detail detail_of(const graphql::Field& field);

// These read the arguments `requestedPage` and `filter`, as far as `field` has them. `order` is the default.
Result<hansa::search::RepositoryQuery> repository_query(const graphql::Field& field, hansa::search::Sort order);
Result<hansa::search::ImageQuery> image_query(const graphql::Field& field, hansa::search::Sort order);

// Reads the arguments of GlobalSearch. The form of the text decides what is searched.
using GlobalQuery = std::variant<hansa::search::RepositoryQuery, hansa::search::ImageQuery>;
Result<GlobalQuery> global_query(const graphql::Field& field);
// Returns the search for images that `query` may also mean, if its text looks like a digest without "sha256:".
std::optional<hansa::search::ImageQuery> as_digest_query(const hansa::search::RepositoryQuery& query);

// Reads the arguments of BaseImageList or DerivedImageList.
Result<hansa::search::RelatedQuery> related_query(const graphql::Field& field, hansa::search::Relation relation);

// Reads the filters and the page of CVEListForImage or CVEDiffListForImages. Leaves the images to the caller.
Result<hansa::search::FindingQuery> finding_query(const graphql::Field& field);

struct ImageName {
  std::string repository;
  std::string reference;  // Not empty.
};
// Splits "repository:tag" or "repository@digest".
Result<ImageName> parse_image_name(std::string_view text);

// Returns the value of ImageSummary.Kind and Filter.Kind.
std::string_view kind_name(hansa::search::Kind kind);

// The errors for a repository or an image that is missing. One that the caller may not read gets the same.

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
