// Limits how many admin requests from the network run at once. The local operator is exempt, so that no client can lock
// the operator out.
//
// Thread safety: may be used from any executor. It must outlive each Turn, which lets one request run.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "base/io/semaphore.h"
#include "base/resource_budget.h"

namespace hansa::api {

inline constexpr std::size_t max_admin_requests = 32;            // In each queue.
inline constexpr std::size_t max_admin_requests_per_caller = 8;  // Likewise.
inline constexpr io::Duration max_admin_wait = std::chrono::seconds(30);
inline constexpr std::size_t max_long_operations = 8;

class AdminLimits {
 public:
  struct Turn {
    io::PerClientSemaphore::Permit own;
    io::Semaphore::Permit shared;
  };

  // Each rank has its own queues, so that anonymous callers cannot lock users out, and an administrator can revoke a
  // key that floods the others.
  enum class Rank : std::uint8_t { anonymous, user, admin };

  // Waits for a turn. Changes have their own queues, so that the status answers while commits hang. Fails like
  // io::Semaphore::take().
  io::Task<Result<Turn>> take_turn(std::string caller, Rank rank, bool is_change) {
    Queue& queue = queues_[std::to_underlying(rank)][is_change];
    HANSA_CO_TRY(auto own, co_await queue.callers.take(std::move(caller), max_admin_wait));
    HANSA_CO_TRY(auto shared, co_await queue.all.take(max_admin_wait));
    co_return Turn{std::move(own), std::move(shared)};
  }

  // Fails with ErrorCode::too_many without waiting, because the running operations may take hours.
  Result<ResourceBudget::Handle> admit_long_operation() { return long_operations_.reserve(1); }

 private:
  struct Queue {
    io::PerClientSemaphore callers{"admin requests of this caller", max_admin_requests_per_caller};
    io::Semaphore all{"admin requests", max_admin_requests};
  };
  std::array<std::array<Queue, 2>, 3> queues_;
  ResourceBudget long_operations_{make_error(ErrorCode::too_many, Subject::request,
                                             "too many long operations are running; wait until one has ended"),
                                  max_long_operations};
};

}  // namespace hansa::api
