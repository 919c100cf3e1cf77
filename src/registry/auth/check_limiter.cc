#include "registry/auth/check_limiter.h"

#include <algorithm>
#include <utility>

namespace hansa::auth {
namespace {

Error too_many_logins() {
  return make_error(ErrorCode::too_many, Subject::request, "too many logins at once; try again in a moment");
}

}  // namespace

CheckLimiter::CheckLimiter(std::size_t max_checks)
    : running_(too_many_logins(), max_checks, PerClientQuota(std::max<std::size_t>(max_checks / 4, 1))) {}

io::Task<Verdict> CheckLimiter::run(std::string key, std::string client, io::Task<Verdict> check) {
  ResourceBudget::Reservation place(running_, std::move(client));
  const auto admit = [&place](std::size_t callers) -> Result<void> {
    if (callers > max_check_waiters) return too_many_logins();
    return callers == 0 ? place.grow_to(1) : Result<void>();
  };
  // This request's end must not fail the requests that wait for its check.
  const auto call = [&check] { return io::uncancelled(std::move(check)); };
  co_return co_await checks_.run(std::move(key), call, admit);
}

}  // namespace hansa::auth
