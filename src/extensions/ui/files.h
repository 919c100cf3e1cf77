// The files of the web UI, which tools/build_ui.py builds from ui/ and embeds in the program.
#pragma once

#include <span>
#include <string_view>

namespace hansa::api::ui {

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
