#include "host/node/traffic_watch.h"

#include "base/io/wait.h"

namespace hansa::node {

std::vector<cluster::TrafficHistory::Member> TrafficWatch::show() const {
  const MutexLock guard(mutex_);
  return history_.show(clock_.monotonic());
}

void TrafficWatch::sample() {
  std::vector<cluster::TrafficHistory::Sample> samples;
  if (others_) samples = others_();
  samples.push_back({.id = self_.id, .boot = self_.boot, .sent = traffic_.sent(), .received = traffic_.received()});
  const MutexLock guard(mutex_);
  history_.record(samples, clock_.monotonic());
}

io::Task<void> TrafficWatch::loop() {
  while (true) {
    sample();
    auto slept = co_await io::sleep_for(traffic_sample_interval);
    if (!slept) co_return;
  }
}

}  // namespace hansa::node
