// The files of ui/cluster, which tools/embed.py embeds in the program at build time.
#pragma once

#include <span>
#include <string_view>

namespace hansa::api {

struct UiFile {
  std::string_view name;  // Base name.
  std::string_view text;
};

std::span<const UiFile> ui_files();

}  // namespace hansa::api
