// Detects members of etcd whose data differs from that of the others. After a voter's disk was restored, two leaders
// can write different entries at the same index and term. Raft then takes both logs for equal, and every member reports
// health (H3). etcd's own check is optional, and a managed etcd repeats it only once an hour.
#include <algorithm>

#include "base/strings.h"
#include "store/meta/etcd/store_impl.h"

namespace hansa::meta::etcd {
namespace {

constexpr io::Duration comparison_interval = std::chrono::seconds(30);
constexpr io::Duration comparison_retry = std::chrono::seconds(1);  // After a failure or a difference.
// The first connection to an endpoint may be slow. After so many attempts, one that does not respond counts as down.
constexpr int max_lone_attempts = 3;

}  // namespace

io::Task<void> EtcdStore::divergence_loop() {
  bool settled = false;
  for (int lone_attempts = 0;;) {
    const auto result = co_await compare_endpoints(!settled);
    const bool lone = result && *result == Comparison::too_few_responses;
    lone_attempts = lone ? std::min(lone_attempts + 1, max_lone_attempts) : 0;
    const bool conclusive = result && (!lone || lone_attempts == max_lone_attempts);
    settled = conclusive && *result != Comparison::different;
    if (conclusive) {
      const MutexLock guard(health_mutex_);
      compared_ = true;
      health_changed_.notify();
    }
    const io::Duration delay = settled ? comparison_interval : comparison_retry;
    if (!co_await compare_now_.wait(delay)) co_return;
  }
}

// Compares the endpoints that respond with the view, and fails if the view must be verified first. The writer records
// cost more to read than `head`, but also show a difference after which both histories had the same commit.
io::Task<Result<EtcdStore::Comparison>> EtcdStore::compare_endpoints(bool with_writers) {
  if (endpoints_.size() < 2) co_return Comparison::equal;
  HANSA_CO_RETURN_IF_ERROR(co_await progress_.wait_revision(0));
  const ViewProgress::State before = progress_.state();
  Writers writers;
  Revision writers_at = 0;
  if (with_writers) {
    HANSA_CO_TRY(const auto view, read());
    HANSA_CO_TRY(writers, read_writers(*view));
    writers_at = view->revision();
  }
  struct Response {
    std::string endpoint;
    HeadRead head;
    bool differs = false;
  };
  std::vector<Response> responses;
  for (const auto& [name, channel] : endpoints_.by_name()) {
    auto head =
        co_await endpoints_.while_slow(*channel, read_head_at(*channel, endpoints_.stretched(attempt_deadline)));
    if (!head) continue;
    responses.push_back({.endpoint = name, .head = *std::move(head)});
    if (writers.empty()) continue;
    const auto theirs =
        co_await read_writers(*channel, options_.prefix, writers_at, endpoints_.stretched(attempt_deadline));
    responses.back().differs = theirs && lacks_commits(*theirs, writers);
  }
  HANSA_CO_RETURN_IF_ERROR(co_await barrier());
  const ViewProgress::State after = progress_.state();
  if (before.loading || after.loading || after.loads != before.loads) co_return view_loading_error();

  const std::vector<std::string> avoided = endpoints_.diverged();
  bool left_before = false;  // With three histories, each would otherwise be left for the next in turn.
  for (auto& [endpoint, head, differs] : responses) {
    // In one history, each read lies between the view's positions before the reads and after the barrier.
    differs = differs || was_rolled_back(before.head, before.revision, head.version, head.operation, head.revision) ||
              head.version > after.head.version || !heads_.agree_with(head.version, head.operation);
    left_before = left_before || (differs && std::ranges::find(avoided, endpoint) != avoided.end());
  }
  const auto different = static_cast<std::size_t>(std::ranges::count(responses, true, &Response::differs));
  const std::size_t same = responses.size() - different;
  const bool leave = different > same && !left_before;
  const bool has_majority = leave || different < same;  // A tie does not show which history will survive.
  std::string names;
  for (const Response& response : responses) {
    const bool in_minority = response.differs != leave;
    if (has_majority) endpoints_.set_diverged(response.endpoint, in_minority);
    if (in_minority || !has_majority) strings::append_item(names, ", ", response.endpoint);
  }
  if (different == 0) co_return same < 2 ? Comparison::too_few_responses : Comparison::equal;
  if (alarms_.active() != rewound_alarm) {
    const std::string what = has_majority ? "the data of etcd at " + names + " differs from that of the other voters"
                                          : "the data of etcd differs among " + names;
    alarms_.raise(rewound_alarm, what +
                                     ", probably because a voter's disk was restored; deleting no blob data until the "
                                     "alarm is cleared; see docs/how-to/recover-a-cluster.md");
  }
  if (!leave) co_return Comparison::different;
  handle_rollback();
  co_return view_loading_error();
}

}  // namespace hansa::meta::etcd
