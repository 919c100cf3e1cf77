// Detects lease expiries whose watch events were lost. An expiry does not write `head`, so losing it leaves no gap in
// the head versions. Without this check the view could show the liveness lease of a dead member, or an expired task
// leadership, forever.
#include <algorithm>

#include "store/meta/etcd/store_impl.h"
#include "store/meta/key_names.h"

namespace hansa::meta::etcd {
namespace {

// Two intervals must be shorter than the time that a starting node waits for the lease of its previous run.
constexpr io::Duration expiry_check_interval = std::chrono::seconds(4);
constexpr std::size_t max_leased_keys = 10'000;  // The number of keys checked per prefix.
// With more keys, the check first compares their number, so that its traffic does not grow with the cluster.
constexpr std::size_t max_keys_listed_at_once = 10;

}  // namespace

// An event counts as lost if a key is missing from etcd but unchanged in the view at two consecutive checks.
io::Task<void> EtcdStore::lease_expiry_loop() {
  std::map<std::string, Revision> before;
  while (co_await io::sleep_for(expiry_check_interval)) {
    // The barrier rules out a view that is merely behind.
    if (!co_await barrier()) {
      before.clear();
      continue;
    }
    auto ended = co_await find_expired_keys();
    if (!ended) {
      before.clear();
      continue;
    }
    // The stream may only be stalled, for example because its server lost power. Reopening it then delivers the event.
    const auto is_new = [&before](const auto& end) { return !before.contains(end.first); };
    if (std::ranges::any_of(*ended, is_new)) interrupt();
    for (const auto& [name, mod] : *ended) {
      const auto known = before.find(name);
      if (known == before.end() || known->second != mod) continue;
      handle_lost_event(mod);
      interrupt();
      ended->clear();
      break;
    }
    before = *std::move(ended);
  }
}

// Returns the leased keys that are in the view but no longer in etcd, with their mod revisions.
io::Task<Result<std::map<std::string, Revision>>> EtcdStore::find_expired_keys() {
  std::map<std::string, Revision> ended;
  for (const std::string kind : {key_name::liveness, key_name::task}) {
    std::map<std::string, Revision> shown;
    {
      HANSA_CO_TRY(auto view, read());
      HANSA_CO_TRY(const auto records, view->range(kind, "", max_leased_keys));
      for (const auto& record : records) shown.emplace(record.key, record.mod);
    }
    if (shown.empty()) continue;
    RangeRequest request{.key = key(kind), .end = prefix_end(key(kind)), .keys_only = true};
    const auto call = [&request](Channel& channel, io::Duration deadline) { return channel.range(request, deadline); };
    if (shown.size() > max_keys_listed_at_once) {
      // An expiry can hide behind a new key only until the view has that key, so the next check finds it.
      request.count_only = true;
      HANSA_CO_TRY(const RangeReply counted, co_await endpoints_.read<RangeReply>(call));
      if (counted.count == shown.size()) continue;
      request.count_only = false;
    }
    HANSA_CO_TRY(const RangeReply reply, co_await endpoints_.read<RangeReply>(call));
    for (const auto& record : reply.values) shown.erase(record.key.substr(options_.prefix.size()));
    // A stale read may predate the creation of the key (H2).
    std::erase_if(shown, [&reply](const auto& one) { return one.second > reply.header.revision; });
    ended.merge(shown);
  }
  co_return ended;
}

}  // namespace hansa::meta::etcd
