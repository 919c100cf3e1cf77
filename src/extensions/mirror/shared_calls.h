// SharedCalls lets concurrent callers with the same key share one call, which continues if they are cancelled.
//
// Thread safety: may be used from any executor.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/io/single_flight.h"
#include "base/resource_budget.h"
#include "extensions/mirror/context.h"

namespace hansa::mirror {

// Per group. This is the length of a queue: all but reqConcurrent of the calls wait for a slot of their upstream.
inline constexpr std::size_t max_shared_calls = 8192;

class SharedCalls {
 public:
  using Call = std::function<io::Task<Result<void>>()>;
  explicit SharedCalls(Context& context) : context_(context) {}

  // Returns the result of the running call with this key, or else of `call`, which must own what it uses. Fails with
  // ErrorCode::too_many if max_shared_calls of the group are running. `group` names the upstreams that the call asks,
  // so that one that hangs cannot use up the limit of the others.
  io::Task<Result<void>> run(std::string group, std::string key, Call call) {
    const auto place = std::make_shared<ResourceBudget::Handle>();  // The call keeps it until it ends.
    const auto admit = [this, place, group](std::size_t callers) -> Result<void> {
      if (callers > 0) return {};
      HANSA_TRY(*place, running_.reserve(1, 0, group));
      return {};
    };
    const auto counted = [place, call = std::move(call)]() -> io::Task<Result<void>> {
      const ResourceBudget::Handle held = std::move(*place);
      co_return co_await call();
    };
    const auto spawn = [this](std::function<io::Task<void>()> task) { context_.spawn("mirror call", std::move(task)); };
    const io::InPhase phase(co_await io::current_context(), io::Phase::upstream);
    co_return co_await calls_.run({std::move(group), std::move(key)}, counted, admit, spawn);
  }

 private:
  Context& context_;
  ResourceBudget running_{
      make_error(ErrorCode::too_many, "too many requests are waiting for upstreams; try again later"),
      ResourceBudget::no_total_limit, PerClientQuota(max_shared_calls)};
  io::SingleFlight<std::pair<std::string, std::string>, void> calls_;
};

}  // namespace hansa::mirror
