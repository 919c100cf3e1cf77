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
  const std::string client = client_network(request.connection.client);
  std::string name = client;
  for (const auto& segment : request.segments) name += "/" + segment;  // Decoded, so that spellings count together.
  struct Charge {
    std::size_t key;
    io::Duration cost;
    std::size_t spare;  // Tells the two spare counters of a request apart.
  };
  std::vector<Charge> charges;
  const std::hash<std::string> hash;
  if (limits_.rate != 0) charges.push_back({hash(name), period / limits_.rate, 0});
  if (method != limits_.methods.end())
    charges.push_back(
        {hash(method->first + " " + name), period / method->second, 1 + static_cast<std::size_t>(request.method)});

  const MutexLock lock(mutex_);
  if (now >= rotated_ + period) {
    older_ = std::exchange(recent_, {});
    rotated_ = now;
  }
  for (Charge& charge : charges) {
    if (recent_.size() >= max_rate_counters && !recent_.contains(charge.key)) {
      charge.key = (hash(client) + charge.spare) % max_rate_counters;
    }
    if (full_at(charge.key, now) + charge.cost > now + period) return false;
  }
  for (const Charge& charge : charges) recent_.insert_or_assign(charge.key, full_at(charge.key, now) + charge.cost);
  return true;
}

io::MonotonicTime RateLimiter::full_at(std::size_t key, io::MonotonicTime now) const {
  for (const Counters* counters : {&recent_, &older_}) {
    if (const auto found = counters->find(key); found != counters->end()) return std::max(found->second, now);
  }
  return now;
}

}  // namespace hansa::http
