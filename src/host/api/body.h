// Request and response bodies that are held in memory.
#pragma once

#include <cstddef>
#include <string>

#include "base/io/task.h"
#include "base/result.h"
#include "host/api/body_memory.h"
#include "net/http/protocol/message.h"

namespace hansa::api {

// Reads the whole body, which may be chunked. The buffer and `memory` grow as data arrives, so a large Content-Length
// alone costs no memory. A body of more than `limit` bytes fails with ErrorCode::too_large and `subject`.
io::Task<Result<std::string>> read_body(http::Request& request, std::size_t limit, Subject subject,
                                        BodyMemory::Reservation& memory);

// Returns a response with status 200.
http::Response json_response(std::string body);

}  // namespace hansa::api
