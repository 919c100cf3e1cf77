#include "extensions/ui/setup/config.h"

#include "host/api/external_url.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key ui_keys[] = {
    {"extensions.ui", feature, built, "", "The web interface, with stars and bookmarks; needs search"},
    {"extensions.ui.enable", boolean, built, "true", "Serve the web interface"},
};
// clang-format on
}  // namespace rows

namespace {

void read_ui_feature(const Section& file, Config& out) {
  if (!file.enabled("extensions.ui")) return;
  out.extensions.set(api::ui::Pages::all);
  if (!file.enabled("extensions.search")) {
    file.error("extensions.ui", R"(needs the search extension; add "search": {"enable": true} to "extensions")");
  }
  // The server could not tell such a path prefix from a page.
  const std::string path = std::string(api::prefix_of(out.http.external_url)) + "/";
  for (const std::string page : api::ui::page_paths) {
    if (!path.starts_with(page + "/")) continue;
    file.error("http.externalUrl", "must not have a path that starts with " + page +
                                       ", which is a page of extensions.ui; choose another path");
  }
}

}  // namespace

constinit const Feature ui_feature{rows::ui_keys, read_ui_feature};

}  // namespace hansa::config
