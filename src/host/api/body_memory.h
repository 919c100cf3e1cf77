// BodyMemory limits the memory of bodies that are buffered completely (pushed manifests and long lists), in total and
// per client, so that many stalled requests cannot exhaust it.
//
//   BodyMemory::Reservation reservation(memory, client);
//   HANSA_CHECK(reservation.grow_to(size));  // Before the buffer grows.
//
// Thread safety: BodyMemory is thread-safe. Each Reservation belongs to one request.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "base/bytes.h"
#include "base/mutex.h"
#include "base/per_client_quota.h"
#include "base/result.h"

namespace hansa::api {

inline constexpr std::size_t default_body_memory = 128 * MiB;

class BodyMemory {
 public:
  explicit BodyMemory(std::size_t limit = default_body_memory)
      : limit_(limit), per_client_(default_client_quota(limit), limit) {}

  // The memory of one request, released on destruction. It must not outlive the BodyMemory.
  class Reservation {
   public:
    Reservation(BodyMemory& memory, std::string client) : memory_(memory), client_(std::move(client)) {}
    ~Reservation();
    Reservation(const Reservation&) = delete;
    Reservation& operator=(const Reservation&) = delete;
    // Raises the reservation to `bytes`. Fails with ErrorCode::too_many, and changes nothing, if that would exceed the
    // total or the per-client limit.
    Result<void> grow_to(std::size_t bytes);

   private:
    BodyMemory& memory_;
    std::string client_;
    std::size_t bytes_ = 0;
  };

 private:
  const std::size_t limit_;
  Mutex mutex_;
  std::size_t used_ HANSA_GUARDED_BY(mutex_) = 0;
  PerClientQuota per_client_ HANSA_GUARDED_BY(mutex_);
};

// Returns `text` as a response body that keeps `reservation` until the body is destroyed.
std::shared_ptr<const std::string> counted_text(std::unique_ptr<BodyMemory::Reservation> reservation, std::string text);

}  // namespace hansa::api
