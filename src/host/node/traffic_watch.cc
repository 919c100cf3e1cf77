#include "host/node/traffic_watch.h"

#include "base/io/every.h"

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
  return io::every(io::now_and_after(traffic_sample_interval), [this] { sample(); });
}

}  // namespace hansa::node
