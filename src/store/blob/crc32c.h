// CRC32C (Castagnoli, RFC 3720), the checksum of blob chunks. Uses SSE4.2 if the processor supports it.
#pragma once

#include <cstdint>

#include "base/bytes.h"

namespace hansa::blob {

// Returns the checksum of `data`. To continue a checksum, pass the result for the preceding bytes as `so_far`.
std::uint32_t crc32c(ConstBytes data, std::uint32_t so_far = 0);

// The portable implementation, exposed so that tests can compare it with the hardware one.
std::uint32_t crc32c_portable(ConstBytes data, std::uint32_t so_far = 0);

}  // namespace hansa::blob
