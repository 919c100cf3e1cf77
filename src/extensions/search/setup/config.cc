#include "extensions/search/setup/config.h"

namespace hansa::config {
namespace {

void read_search_feature(const Keys& file, Config& config) {
  const Keys in = file.at("extensions")
                      .feature("search", "The GraphQL API for search; not served if this section is absent")
                      .enabled("true", "Keep the search index and serve the API");
  config.extensions.set(Search{.enabled = in.active(), .preferences = file.at("extensions.ui").turned_on()});
}

}  // namespace

constinit const Feature search_feature{read_search_feature};

}  // namespace hansa::config
