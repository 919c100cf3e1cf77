// SingleFlight lets concurrent callers with the same key share one call.
//
// Thread safety: may be used from any executor. It must outlive its callers and calls.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "base/io/wakeup.h"

namespace hansa::io {

template <class Key, class T>
class SingleFlight {
 public:
  using Call = std::function<Task<Result<T>>()>;
  // May refuse a caller, given the number of earlier callers of the call. With 0, this caller would start the call. It
  // runs under a lock.
  using Admit = std::function<Result<void>(std::size_t callers)>;
  // Runs the task that its argument returns, and keeps the argument until the task ends.
  using Spawn = std::function<void(std::function<Task<void>()>)>;

  // Returns the result of the running call with this key, or else of `call`.
  //
  // Without `spawn`, the call runs in the task of its first caller. If that is cancelled, another caller starts over
  // with its own `call`. With `spawn`, it continues when its callers are cancelled, so it must own what it uses.
  Task<Result<T>> run(Key key, Call call, Admit admit = nullptr, Spawn spawn = nullptr) {
    const TaskContext& context = co_await current_context();
    while (true) {
      bool first = false;
      HANSA_CO_TRY(const std::shared_ptr<Flight> flight, join(key, admit, first));
      if (first && !spawn) {
        co_await lead(key, call, flight);
        co_return *flight->result;
      }
      if (first) spawn([this, key, call, flight] { return lead(key, call, flight); });
      HANSA_CO_RETURN_IF_ERROR(co_await flight->ended.wait([&flight] { return flight->result.has_value(); }));
      const Result<T>& result = *flight->result;
      if (result || result.error().code != ErrorCode::cancelled || spawn || context.cancelled()) co_return result;
    }
  }

 private:
  struct Flight {
    explicit Flight(Mutex& mutex) : ended(mutex, "the result of a shared call") {}
    Condition ended;
    std::size_t callers = 0;          // Guarded by mutex_.
    std::optional<Result<T>> result;  // Set once, with mutex_ held.
  };

  Result<std::shared_ptr<Flight>> join(const Key& key, const Admit& admit, bool& first) {
    const MutexLock guard(mutex_);
    auto flight = flights_.find(key);
    first = flight == flights_.end();
    if (admit) HANSA_RETURN_IF_ERROR(admit(first ? 0 : flight->second->callers));
    if (first) flight = flights_.emplace(key, std::make_shared<Flight>(mutex_)).first;
    ++flight->second->callers;
    return flight->second;
  }

  Task<void> lead(const Key& key, const Call& call, std::shared_ptr<Flight> flight) {
    Result<T> result = co_await call();
    const MutexLock guard(mutex_);
    flights_.erase(key);
    flight->result.emplace(std::move(result));
    flight->ended.notify();
  }

  Mutex mutex_;
  std::map<Key, std::shared_ptr<Flight>> flights_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::io
