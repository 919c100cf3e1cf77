// Request and response bodies that are held in memory.
#pragma once

#include <cstddef>
#include <string>

#include "base/bytes.h"
#include "base/io/task.h"
#include "base/resource_budget.h"
#include "base/result.h"
#include "net/http/protocol/message.h"

namespace hansa::api {

inline constexpr std::size_t default_body_memory = 128 * MiB;

// BodyMemory limits the memory of bodies that are buffered completely (pushed manifests and long lists), in total and
// per client, so that many stalled requests cannot exhaust it.
//
//   BodyMemory::Reservation reservation(memory, client);
//   HANSA_RETURN_IF_ERROR(reservation.grow_to(size));  // Before the buffer grows.
//
// Thread safety: BodyMemory is thread-safe. Each Reservation belongs to one request.
class BodyMemory : public ResourceBudget {
 public:
  explicit BodyMemory(std::size_t limit = default_body_memory)
      : ResourceBudget(make_error(ErrorCode::too_many, Subject::request,
                                  "the memory limit for concurrent requests is reached; try again shortly"),
                       limit, PerClientQuota(default_client_quota(limit), limit)) {}
};

// Reads the whole body, which may be chunked. The buffer and `memory` grow as data arrives, so a large Content-Length
// alone costs no memory. A body of more than `limit` bytes fails with ErrorCode::too_large and `subject`. Fails with
// ErrorCode::too_many if `memory` cannot grow.
io::Task<Result<std::string>> read_body(http::Request& request, std::size_t limit, Subject subject,
                                        BodyMemory::Reservation& memory);

// Returns a response with status 200.
http::Response json_response(std::string body);

}  // namespace hansa::api
