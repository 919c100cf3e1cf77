// Converts the response to a request for a blob into the bytes from the requested offset on.
#pragma once

#include <cstdint>
#include <string>

#include "base/io/clock.h"
#include "base/result.h"
#include "net/upstream/client.h"
#include "net/upstream/remote/request.h"

namespace hansa::upstream::remote {

// Takes the stream of `reply`. Reading fails with ErrorCode::timeout after `deadline`, and its errors begin with
// `context`. `clock` must outlive the body. Fails with ErrorCode::invalid if the response does not contain `offset`.
Result<BlobDownload> make_download(Reply& reply, std::uint64_t offset, const io::Clock& clock,
                                   io::MonotonicTime deadline, std::string context);

}  // namespace hansa::upstream::remote
