// Lets a response begin although its blob still waits in a queue. Clients wait far longer for the bytes of a body than
// for a header: containerd fails a pull after 30 seconds without a header.
//
// Thread safety: may be called from any executor. The reader serves one caller at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "base/io/clock.h"
#include "store/blob/store.h"

namespace hansa::blob {

// An error within this time is still answered with a status code and a message. It is short, because lost packets may
// delay the handshake, the barrier and the header itself by seconds each, and a proxy limits the sum.
inline constexpr io::Duration max_wait_before_header = std::chrono::seconds(2);

// Opens a blob. It must own what it uses, because a reader may keep it.
using OpenBlob = std::function<io::Task<Result<std::shared_ptr<BlobReader>>>()>;

// Opens a blob that is known to exist and to have `size` bytes. Returns the result of `open` if that arrives within
// max_wait_before_header. Otherwise cancels the attempt, and returns a partial reader whose first read calls `open`
// again. A shared fetch keeps its place in its queue meanwhile, because it outlives its callers. That read fails with
// the error of `open`, or with ErrorCode::invalid if the blob has another size.
io::Task<Result<std::shared_ptr<BlobReader>>> open_or_defer(std::uint64_t size, OpenBlob open);

}  // namespace hansa::blob
