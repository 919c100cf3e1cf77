// PeerHedger asks a second peer when the first is late, within a budget (base/io/hedge.h). It covers the seconds until
// a slow member is noticed, and delays that are too short for that. Use one for each kind of request.
//
// Thread safety: may be used from the thread of any executor.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "base/io/hedge.h"
#include "base/io/peer_network.h"

namespace hansa::cluster {

inline constexpr io::Duration min_peer_hedge_delay = std::chrono::milliseconds(400);
// A request gets the delay once more for each multiple of this size that it carries.
inline constexpr std::uint64_t bytes_per_hedge_delay = 4 * MiB;

class PeerHedger {
 public:
  template <class T>
  using Ask = std::function<io::Task<Result<T>>(io::NodeId)>;
  template <class T>
  struct Answer {
    T value;
    bool from_second;
  };

  explicit PeerHedger(io::Clock& clock) : clock_(clock) {}

  // Returns the earlier success, or else the error of `first`.
  template <class T>
  io::Task<Result<Answer<T>>> ask(io::NodeId first, std::optional<io::NodeId> second, std::uint64_t bytes,
                                  Ask<T> request) {
    const auto units = static_cast<std::int64_t>(1 + bytes / bytes_per_hedge_delay);
    std::optional<io::Duration> delay;
    if (second) delay = units * policy_.delay().value_or(min_peer_hedge_delay);
    const io::MonotonicTime began = clock_.monotonic();
    auto race = io::hedged<Answer<T>>(
        delay, [&] { return ask_one(request, first, false); }, [&] { return ask_one(request, *second, true); });
    auto answer = co_await std::move(race);
    if (answer) policy_.observe((clock_.monotonic() - began) / units);
    co_return answer;
  }

 private:
  template <class T>
  io::Task<Result<Answer<T>>> ask_one(const Ask<T>& request, io::NodeId peer, bool is_second) {
    if (is_second && !policy_.spend()) co_return make_error(ErrorCode::too_many, "too many requests are late");
    HANSA_CO_TRY(T value, co_await request(std::move(peer)));
    co_return Answer<T>{.value = std::move(value), .from_second = is_second};
  }

  io::Clock& clock_;
  io::HedgePolicy policy_{min_peer_hedge_delay};
};

}  // namespace hansa::cluster
