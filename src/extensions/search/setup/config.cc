#include "extensions/search/setup/config.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key search_keys[] = {
    {"extensions.search", feature, built, "", "The GraphQL API for search; not served if this section is absent"},
    {"extensions.search.enable", boolean, built, "true", "Keep the search index and serve the API"},
};
// clang-format on
}  // namespace rows

namespace {

void read_search_feature(const Section& file, Config& out) {
  out.extensions.set(
      Search{.enabled = file.enabled("extensions.search"), .preferences = file.enabled("extensions.ui")});
}

}  // namespace

constinit const Feature search_feature{rows::search_keys, read_search_feature};

}  // namespace hansa::config
