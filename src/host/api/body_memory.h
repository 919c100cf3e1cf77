// BodyMemory limits the memory of bodies that are buffered completely (pushed manifests and long lists), in total and
// per client, so that many stalled requests cannot exhaust it.
//
//   BodyMemory::Reservation reservation(memory, client);
//   HANSA_CHECK(reservation.grow_to(size));  // Before the buffer grows.
//
// Thread safety: BodyMemory is thread-safe. Each Reservation belongs to one request.
#pragma once

#include <cstddef>

#include "base/bytes.h"
#include "base/resource_budget.h"

namespace hansa::api {

inline constexpr std::size_t default_body_memory = 128 * MiB;

class BodyMemory : public ResourceBudget {
 public:
  explicit BodyMemory(std::size_t limit = default_body_memory)
      : ResourceBudget(make_error(ErrorCode::too_many, Subject::request,
                                  "the memory limit for concurrent requests is reached; try again shortly"),
                       limit, PerClientQuota(default_client_quota(limit), limit)) {}
};

}  // namespace hansa::api
