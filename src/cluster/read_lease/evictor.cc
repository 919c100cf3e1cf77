#include "cluster/read_lease/evictor.h"

#include <chrono>
#include <set>
#include <utility>
#include <vector>

#include "cluster/read_lease/plans.h"

namespace hansa::read_lease {
namespace {

// The time between two checks is random and grows with the number of readers, so that few nodes try the same commit.
constexpr io::Duration min_eviction_interval = std::chrono::milliseconds(250);
constexpr io::Duration eviction_jitter_per_reader = std::chrono::milliseconds(200);
constexpr io::Duration idle_eviction_interval = std::chrono::minutes(1);

}  // namespace

io::Task<void> Evictor::run() {
  while (true) {
    const std::uint64_t events = tracker_.events().value();
    const std::size_t readers = tracker_.other_readers().size();
    if (readers == 0) {
      if (!co_await tracker_.events().wait(events + 1, idle_eviction_interval)) co_return;
      continue;
    }
    const auto jitter = ports_.random.below(static_cast<std::uint64_t>(eviction_jitter_per_reader.count()) * readers);
    if (!co_await io::sleep_for(min_eviction_interval + io::Duration(jitter))) co_return;
    co_await check_readers();
  }
}

io::Task<void> Evictor::check_readers() {
  const std::vector<Reader> readers = tracker_.other_readers();
  std::set<std::string> running;
  for (const cluster::MemberState& member : ports_.members->members()) {
    if (member.alive) running.insert(member.record.boot);
  }
  for (const Reader& reader : readers) {
    if (!reader.revoked_at) {
      if (!running.contains(reader.boot)) co_await revoke(reader, "the process is no longer a member");
    } else if (ports_.clock.monotonic() - *reader.revoked_at >= with_margin(reader.span)) {
      const auto removed = co_await submit_for(ports_.catalog, reader, plan_remove);
      if (!removed) ports_.log.debug("failed to remove a revoked reader", {{"error", removed.error().message}});
    }
  }
}

io::Task<void> Evictor::revoke(Reader reader, std::string reason) {
  const auto changed = co_await submit_for(ports_.catalog, reader, plan_revoke);
  if (!changed) {
    ports_.log.debug("failed to revoke a read lease", {{"member", reader.node}, {"error", changed.error().message}});
  } else if (*changed) {
    ++revocations_;
    ports_.log.warn("revoked the read lease of a member", {{"member", reader.node}, {"error", std::move(reason)}});
  }
}

}  // namespace hansa::read_lease
