// Serves the web UI: one HTML page under the paths of ui/src/routes.tsx, and its assets. See docs/design/web-ui.md.
//
// The page and the assets contain no data, so they need no login. Their content security policy forbids inline scripts
// and styles, frames and other origins. Paths that belong to no page keep their JSON 404.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "host/api/route.h"

namespace hansa::api::ui {

inline constexpr std::array page_paths = {"/home",     "/explore", "/image", "/compare", "/history", "/namespaces",
                                          "/activity", "/login",   "/user",  "/admin",   "/about"};

enum class Pages : std::uint8_t {
  // Only /cluster, for a registry without extensions.ui. There is no login page then, so the page requires the same
  // permission as its data, and the browser asks for the password.
  cluster,
  all,
};

// The routes include "/", which is the liveness check for clients that are not browsers.
std::vector<Route> page_routes(Pages pages);

// The files of the web UI, which tools/build_ui.py builds from ui/ and embeds in the program.

// A script, style sheet, font or image. Its name contains a hash of its content.
struct Asset {
  std::string_view name;
  std::string_view media_type;
  std::string_view content;
  std::string_view gzip;  // Empty if compression would not make the content smaller.
};

std::span<const Asset> assets();

// Returns index.html, which refers to "./assets/NAME" and has the placeholders {{prefix}} and {{pages}}.
std::string_view page_template();

}  // namespace hansa::api::ui
