// Hedger sends a second copy of a request that takes much longer than usual. All commits and barriers of a node wait
// for one request at a time, so a single slow one would delay all of them, and no budget is needed. Private to this
// module.
//
// Thread safety: use it on one executor. Calls may overlap.
#pragma once

#include <utility>

#include "base/io/hedge.h"

namespace hansa::meta::log {

class Hedger {
 public:
  // No request is repeated sooner than `min_delay`, or before one has succeeded.
  Hedger(io::Clock& clock, io::Duration min_delay) : clock_(clock), policy_(min_delay) {}

  // See io::hedged().
  template <class T>
  io::Task<Result<T>> run(io::HedgedRequest<T> first, io::HedgedRequest<T> second) {
    const io::MonotonicTime began = clock_.monotonic();
    Result<T> result = co_await io::hedged<T>(policy_.delay(), std::move(first), std::move(second));
    if (result) policy_.observe(clock_.monotonic() - began);
    co_return result;
  }

 private:
  io::Clock& clock_;
  io::HedgePolicy policy_;
};

}  // namespace hansa::meta::log
