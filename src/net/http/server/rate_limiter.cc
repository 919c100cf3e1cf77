#include "net/http/server/rate_limiter.h"

#include <algorithm>
#include <chrono>
#include <vector>

#include "net/http/server/client_network.h"

namespace hansa::http {

bool RateLimiter::admit(const Request& request, io::MonotonicTime now) {
  constexpr io::Duration period = std::chrono::seconds(1);
  const auto method = limits_.methods.find(to_string(request.method));
  if (limits_.rate == 0 && method == limits_.methods.end()) return true;
  std::string name = client_network(request.connection.client);
  for (const auto& segment : request.segments) name += "/" + segment;  // Decoded, so that spellings count together.
  struct Charge {
    std::size_t key;
    io::Duration cost;
  };
  std::vector<Charge> charges;
  const std::hash<std::string> hash;
  if (limits_.rate != 0) charges.push_back({hash(name), period / limits_.rate});
  if (method != limits_.methods.end()) charges.push_back({hash(method->first + " " + name), period / method->second});

  const MutexLock lock(mutex_);
  if (now >= rotated_ + period) {
    older_ = std::exchange(recent_, {});
    rotated_ = now;
  }
  for (const Charge& charge : charges) {
    if (full_at(charge.key, now) + charge.cost > now + period) return false;
  }
  for (const Charge& charge : charges) store(charge.key, full_at(charge.key, now) + charge.cost);
  return true;
}

io::MonotonicTime RateLimiter::full_at(std::size_t key, io::MonotonicTime now) const {
  for (const Counters* counters : {&recent_, &older_}) {
    if (const auto found = counters->find(key); found != counters->end()) return std::max(found->second, now);
  }
  return now;
}

void RateLimiter::store(std::size_t key, io::MonotonicTime time) {
  if (recent_.size() < max_rate_counters || recent_.contains(key)) recent_[key] = time;
}

}  // namespace hansa::http
