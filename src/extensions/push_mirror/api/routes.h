// The HTTP routes of push mirrors, which api/operations.h declares.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "base/oci/short_digest.h"
#include "extensions/push_mirror/mirrors.h"
#include "host/api/route.h"

namespace hansa::push_mirror {

// An image as a user names it. It has a tag, a digest, or both.
struct ImageName {
  oci::RepositoryName repository;
  std::optional<oci::Tag> tag = {};
  std::optional<oci::ShortDigest> digest = {};
};
// Parses "REPOSITORY:TAG", "REPOSITORY@DIGEST" or "REPOSITORY:TAG@DIGEST". Fails with ErrorCode::invalid.
Result<ImageName> parse_image_name(std::string_view text);

// The arguments must outlive the routes.
std::vector<api::Route> routes(const Mirrors& mirrors, catalog::Catalog& catalog, Logger& log);

}  // namespace hansa::push_mirror
