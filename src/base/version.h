// The version of this program. CMakeLists.txt reads it from here, and the packages ask the binary.
#pragma once

#include <cstdint>
#include <string_view>

namespace hansa {

inline constexpr std::string_view program_version = "0.1.0";

// The newest format of a registry's data that this program supports (docs/design/formats.md).
extern const std::uint32_t newest_format;

}  // namespace hansa
