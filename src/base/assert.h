// HANSA_ASSERT(condition, "message") checks an invariant, also in release builds. On failure it prints the source
// location and aborts, because continuing could damage stored data.
#pragma once

#include <source_location>
#include <string_view>

namespace hansa {
[[noreturn]] void assertion_failed(std::string_view expression, std::string_view message,
                                   std::source_location where = std::source_location::current());
}  // namespace hansa

#define HANSA_ASSERT(condition, message)              \
  do {                                                \
    if (!(condition)) [[unlikely]]                    \
      ::hansa::assertion_failed(#condition, message); \
  } while (false)
