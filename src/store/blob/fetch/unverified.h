// The rule for bytes whose digest is not known yet (H11, P4). A client gets them as they arrive, except for the end of
// what it asked for, so that no complete response has wrong content.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/bytes.h"
#include "base/result.h"

namespace hansa::blob {

// The number of bytes at the end of a read that a client receives only after the blob's digest is verified.
inline constexpr std::uint64_t withheld_tail = 64 * KiB;

// Returns the offset up to which a client may receive a blob that it reads up to `end`, after `arrived` bytes.
constexpr std::uint64_t releasable_bytes(std::uint64_t end, std::uint64_t arrived, bool is_verified) {
  return is_verified ? end : std::min(arrived, end - std::min(end, withheld_tail));
}

// Its code resets the client's connection, so that the client does not resume after wrong bytes.
inline Error digest_mismatch() {
  return make_error(ErrorCode::invalid, Subject::digest, "the fetched blob data does not match the digest");
}

}  // namespace hansa::blob
