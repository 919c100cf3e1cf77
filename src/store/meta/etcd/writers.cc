#include "store/meta/etcd/writers.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "store/meta/etcd/rules.h"

namespace hansa::meta::etcd {

Result<Writers> read_writers(Snapshot& view) {
  Writers writers;
  while (true) {
    const std::string after = writers.empty() ? std::string() : writers.rbegin()->first;
    HANSA_TRY(const auto page, view.range(writer_prefix, after, max_writers));
    for (const KeyValue& record : page) writers.emplace(record.key, record.mod);
    if (page.size() < max_writers) return writers;
  }
}

io::Task<Result<Writers>> read_writers(Channel& channel, std::string prefix, Revision revision, io::Duration deadline) {
  const std::string first = prefix + std::string(writer_prefix);
  HANSA_CO_TRY(const RangeReply reply,
               co_await channel.range({.key = first, .end = prefix_end(first), .keys_only = true}, deadline));
  // Old versions of etcd serve stale reads, which would look like a rollback (H2).
  if (reply.header.revision < revision) co_return make_error(ErrorCode::unavailable, "the etcd endpoint is lagging");
  Writers writers;
  for (const KeyValue& record : reply.values) writers.emplace(record.key.substr(prefix.size()), record.mod);
  co_return writers;
}

bool lacks_commits(const Writers& later, const Writers& earlier) {
  // Only records that were older than max_writers others have been deleted.
  Revision deleted_before = 0;
  if (later.size() >= max_writers) deleted_before = std::ranges::min(later | std::views::values);
  return std::ranges::any_of(earlier, [&](const auto& record) {
    const auto found = later.find(record.first);
    return found == later.end() ? record.second >= deleted_before : found->second < record.second;
  });
}

Writers surplus_writers(const Writers& writers) {
  if (writers.size() <= max_writers) return {};
  std::vector<std::pair<std::string, Revision>> by_age(writers.begin(), writers.end());
  std::ranges::sort(by_age, {}, [](const auto& record) { return record.second; });
  by_age.resize(std::min(writers.size() - max_writers, max_writes - 1));  // `head` is a write too.
  return {by_age.begin(), by_age.end()};
}

OwnWriter::State OwnWriter::state() const {
  const MutexLock guard(mutex_);
  return state_;
}

void OwnWriter::observe(std::string_view key, Revision revision) {
  const MutexLock guard(mutex_);
  if (key == state_.key) state_.committed = std::max(state_.committed, revision);
}

void OwnWriter::renew() {
  const MutexLock guard(mutex_);
  state_ = {.key = key_of(++generation_)};
}

std::string OwnWriter::key_of(std::uint64_t generation) const {
  return std::string(writer_prefix) + id_ + "." + std::to_string(generation);
}

void require_last_commit(TxnRequest& request, std::string_view prefix, const OwnWriter::State& writer) {
  if (writer.committed == 0) return;
  const std::string key = std::string(prefix) + writer.key;
  // Concurrent commits of this process may have advanced the record.
  request.compares.push_back({.key = key, .equals = writer.committed, .or_greater = true});
  request.failure.push_back({.kind = TxnOperation::Kind::range, .key = key, .value = {}, .lease = 0});
}

bool missed_last_commit(const TxnReply& reply, const OwnWriter::State& writer) {
  if (reply.succeeded || reply.ranges.empty()) return false;
  const std::vector<KeyValue>& found = reply.ranges.front().values;
  return found.empty() || found.front().mod < writer.committed;
}

}  // namespace hansa::meta::etcd
