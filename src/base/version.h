// The version of this program. CMakeLists.txt reads it from here, and the packages ask the binary.
#pragma once

#include <string_view>

namespace hansa {

inline constexpr std::string_view program_version = "0.1.0";

}  // namespace hansa
