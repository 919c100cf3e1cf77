// SharedCalls lets concurrent callers with the same key share one call, which continues if they are cancelled.
//
// Thread safety: may be used from any executor.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "extensions/mirror/context.h"

namespace hansa::mirror {

inline constexpr std::size_t max_shared_calls = 1024;  // Per group.

class SharedCalls {
 public:
  using Call = std::function<io::Task<Result<void>>()>;
  explicit SharedCalls(Context& context) : context_(context) {}

  // Returns the result of the running call with this key, or else of `call`, which must own what it uses. Fails with
  // ErrorCode::too_many if max_shared_calls of the group are running. `group` names the upstreams that the call asks,
  // so that one that hangs cannot use up the limit of the others.
  io::Task<Result<void>> run(std::string group, std::string key, Call call) {
    auto wait = io::wait_for<Result<void>>([&](Waiter waiter) -> io::Work {
      if (join(group, key, waiter)) {
        context_.spawn("mirror call", [this, group, key, call] { return lead(group, key, call); });
      }
      return [waiter] { waiter.complete(make_error(ErrorCode::cancelled, "cancelled while asking an upstream")); };
    });
    co_return co_await wait;
  }

 private:
  using Waiter = io::Completion<Result<void>>;
  using Calls = std::map<std::string, std::vector<Waiter>>;

  // Returns true if the caller must start the call.
  bool join(const std::string& group, const std::string& key, const Waiter& waiter) {
    const MutexLock guard(mutex_);
    Calls& calls = groups_[group];
    if (calls.size() >= max_shared_calls && !calls.contains(key)) {
      waiter.complete(make_error(ErrorCode::too_many, "too many requests are waiting for upstreams; try again later"));
      return false;
    }
    const auto [entry, is_new] = calls.try_emplace(key);
    std::erase_if(entry->second, [](const Waiter& other) { return other.is_done(); });
    entry->second.push_back(waiter);
    return is_new;
  }

  io::Task<void> lead(std::string group, std::string key, Call call) {
    const Result<void> result = co_await call();
    const MutexLock guard(mutex_);
    const auto entry = groups_[group].extract(key);
    for (const Waiter& waiter : entry.mapped()) waiter.complete(result);
  }

  Context& context_;
  Mutex mutex_;
  std::map<std::string, Calls> groups_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::mirror
