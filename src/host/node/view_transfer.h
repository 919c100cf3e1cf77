// The body of the peer verb view.copy: a SQLite file, in pieces of 256 KiB.
//
// Stateless nodes may talk without TLS, and their view contains the secret that authenticates them. They therefore
// encrypt each piece, with its number as the nonce, so that the network can neither read, alter nor reorder the pieces.
// Members with disks use an empty key, which means that the file is sent as it is.
//
// Thread safety: the functions may be used on any executor. They read and write files on the disk pool.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/io/byte_source.h"
#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/key_ring.h"

namespace hansa::node {

inline constexpr io::Duration view_copy_stall_timeout = std::chrono::seconds(10);  // The longest pause between bytes.

// Returns the key of one copy, whose `salt` must be random. It is empty if `secret` is.
std::string view_copy_key(std::string_view secret, std::string_view salt);

// Returns the body for `file`. The body keeps `slot` until it is destroyed.
std::shared_ptr<io::ByteSource> send_view(std::unique_ptr<io::File> file, std::string key, std::shared_ptr<void> slot);

// Writes `body` to `file`, and reports the bytes written so far. Returns the size of the file, which the caller must
// compare with the announced one. Fails with ErrorCode::corrupt if a piece was not sent with one of the `keys`.
io::Task<Result<std::uint64_t>> receive_view(io::ByteSource& body, io::File& file, KeyRing keys,
                                             std::function<void(std::uint64_t)> on_progress);

}  // namespace hansa::node
