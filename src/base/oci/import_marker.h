// The import of OCI layouts leaves this file in a data directory, and the checks of that directory look for it.
#pragma once

#include <string_view>

namespace hansa {

// This file in the data directory marks the import as done.
inline constexpr std::string_view import_marker = "imported";

}  // namespace hansa
