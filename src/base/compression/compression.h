// Compresses and decompresses byte strings with Zstandard (RFC 8878).
//
// A dictionary is any text that resembles the input. It makes short inputs smaller, and a frame can be read only with
// the identical dictionary. The bytes of a frame may differ between versions of the library, so never compare them.
//
// Thread safety: the functions may be called from any thread. They take milliseconds per MiB, so run them on a pool if
// the input is large.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.h"

namespace hansa::compression {

// Returns one frame, which states the size and a checksum of `bytes`. It is slightly larger than `bytes` if they are
// random.
std::string compress(std::string_view bytes, std::string_view dictionary = {});

// Reverses compress(). Fails with too_large, before it allocates, if the frame states more than `max_bytes`. Fails with
// corrupt unless `frame` is exactly one intact frame that states its size.
Result<std::string> decompress(std::string_view frame, std::size_t max_bytes, std::string_view dictionary = {});

}  // namespace hansa::compression
