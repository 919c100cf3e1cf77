// Translates the arguments of zot's queries into typed queries, by zot's rules and with zot's error texts.
// All functions are pure. They fail with ErrorCode::invalid.
#pragma once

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

}  // namespace hansa::api::search
