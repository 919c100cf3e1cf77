#include "base/version.h"

namespace hansa {

// The definition is weak, so that the tests of upgrades can link a program with the next format (tests/tools).
[[gnu::weak]] extern const std::uint32_t newest_format = 1;

}  // namespace hansa
