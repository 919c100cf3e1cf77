// The object types of schema.graphql, as views of search results. Each Output refers to the function's arguments.
#pragma once

#include <cstddef>
#include <cstdint>

#include "extensions/search/graphql/output.h"
#include "extensions/search/results.h"
#include "registry/auth/access.h"

namespace hansa::api::search {

graphql::Output time_output(const hansa::search::Timestamp& time);
graphql::Output platform_output(const hansa::search::Platform& platform);
graphql::Output repository_output(const hansa::search::Repository& repository, const auth::Access& caller);
graphql::Output image_output(const hansa::search::Image& image, const auth::Access& caller);
graphql::Output referrer_output(const hansa::search::Referrer& referrer);
graphql::Output catalog_output(const hansa::search::Totals& totals, const hansa::search::Status& status);
graphql::Output tagged_images_output(const hansa::search::TaggedImages& found, const auth::Access& caller);
graphql::Output page_info_output(std::uint64_t total, std::size_t count);

}  // namespace hansa::api::search
