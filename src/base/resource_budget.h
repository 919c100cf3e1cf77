// ResourceBudget limits how much of a resource, usually bytes of memory, is in use in total and by each client. It
// refuses a request beyond a limit, whereas io::Semaphore lets it wait.
//
// Thread safety: a budget is thread-safe. A Reservation belongs to one task, and may outlive the budget.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "base/per_client_quota.h"
#include "base/result.h"

namespace hansa {

class ResourceBudget {
  struct State;

 public:
  static constexpr std::uint64_t no_total_limit = UINT64_MAX;

  // `refusal` is the error of every request beyond a limit.
  ResourceBudget(Error refusal, std::uint64_t limit, PerClientQuota per_client = PerClientQuota(0))
      : state_(std::make_shared<State>(std::move(refusal), limit, std::move(per_client))) {}
  // Refuses with ErrorCode::too_many and a message in which `what` describes the resource.
  ResourceBudget(std::string_view what, std::uint64_t limit, PerClientQuota per_client = PerClientQuota(0));

  // An amount that is charged to `client`, which may be empty, and returns to the budget on destruction.
  class Reservation {
   public:
    Reservation(ResourceBudget& budget, std::string client) : state_(budget.state_), client_(std::move(client)) {}
    ~Reservation();
    Reservation(const Reservation&) = delete;
    Reservation& operator=(const Reservation&) = delete;
    // Raises the reservation to `amount`. Fails, and changes nothing, if that would exceed the client's quota or leave
    // less than `spare` of the total.
    Result<void> grow_to(std::uint64_t amount, std::uint64_t spare = 0);

   private:
    const std::shared_ptr<State> state_;
    const std::string client_;
    std::uint64_t amount_ = 0;
  };

  // Keeps a reservation until its last copy is destroyed.
  using Handle = std::shared_ptr<const void>;
  // Makes a reservation that does not grow. Fails like Reservation::grow_to().
  Result<Handle> reserve(std::uint64_t amount, std::uint64_t spare = 0, std::string client = {});

 private:
  struct State {
    State(Error error, std::uint64_t total, PerClientQuota quota)
        : refusal(std::move(error)), limit(total), per_client(std::move(quota)) {}
    const Error refusal;
    const std::uint64_t limit;
    Mutex mutex;
    std::uint64_t used HANSA_GUARDED_BY(mutex) = 0;
    PerClientQuota per_client HANSA_GUARDED_BY(mutex);
  };
  const std::shared_ptr<State> state_;
};

// Returns `text` as a shared string that keeps `reservation` until the string is destroyed.
std::shared_ptr<std::string> counted_text(ResourceBudget::Handle reservation, std::string text);

}  // namespace hansa
