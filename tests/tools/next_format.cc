// Turns Hansa into hansa_next, which stands for a later release in the tests of upgrades. It supports one more format,
// which differs from the previous one only by its number.
#include "base/version.h"

const std::uint32_t hansa::newest_format = 2;
