#include "cluster/managed_etcd/learner_check.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "base/io/wait.h"
#include "base/mutant.h"
#include "store/meta/etcd/load_pages.h"

namespace hansa::managed_etcd {
namespace {

constexpr std::size_t comparison_page_keys = 1000;
constexpr io::Duration comparison_call_deadline = std::chrono::seconds(30);
constexpr io::Duration catch_up_poll_interval = std::chrono::milliseconds(20);

// Returns the learner's revision once it has applied the Raft entry `index`.
io::Task<Result<meta::Revision>> revision_after_entry(meta::etcd::Channel& learner, std::uint64_t index) {
  while (true) {
    HANSA_CO_TRY(const auto status, co_await learner.status(comparison_call_deadline));
    if (status.raft_applied >= index) break;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(catch_up_poll_interval));
  }
  // etcd reads the revision of a status before the applied index, so that revision may be older.
  HANSA_CO_TRY(const auto later, co_await learner.status(comparison_call_deadline));
  co_return later.header.revision;
}

// Returns an empty string if the pages are equal.
std::string first_different_key(const meta::etcd::RangeReply& one, const meta::etcd::RangeReply& other) {
  const auto fields = [](const meta::KeyValue& record) {
    return std::tie(record.key, record.value, record.create, record.mod, record.version);
  };
  const auto [left, right] = std::ranges::mismatch(one.values, other.values, {}, fields, fields);
  if (left != one.values.end()) return right == other.values.end() ? left->key : std::min(left->key, right->key);
  if (right != other.values.end()) return right->key;
  return one.more == other.more || one.values.empty() ? "" : "after " + one.values.back().key;
}

}  // namespace

io::Task<Result<std::string>> compare_with_leader(meta::etcd::Channel& learner, meta::etcd::Channel& leader,
                                                  std::string prefix) {
  if (mutant(Mutant::learner_not_compared)) co_return std::string();
  // The commit index is read after the revision, so it covers the entry that made the revision.
  HANSA_CO_TRY(const auto first, co_await leader.status(comparison_call_deadline));
  HANSA_CO_TRY(const auto second, co_await leader.status(comparison_call_deadline));
  const meta::Revision revision = first.header.revision;
  HANSA_CO_TRY(const meta::Revision reached,
               co_await io::with_deadline(learner_catch_up_timeout, revision_after_entry(learner, second.raft_index)));
  if (reached < revision) {
    co_return fmt::format("the same entries gave the learner revision {}, and the leader {}", reached, revision);
  }
  for (meta::etcd::LoadPages pages(std::move(prefix));;) {
    const meta::etcd::RangeRequest page{.key = pages.key(),
                                        .end = pages.end(),
                                        .limit = comparison_page_keys,
                                        .revision = revision,
                                        .serializable = true};
    HANSA_CO_TRY(const auto expected, co_await leader.range(page, comparison_call_deadline));
    HANSA_CO_TRY(const auto found, co_await learner.range(page, comparison_call_deadline));
    if (const std::string key = first_different_key(expected, found); !key.empty()) {
      co_return fmt::format("the key {} differs at revision {}", key, revision);
    }
    if (!pages.advance(expected, comparison_page_keys)) co_return std::string();
  }
}

}  // namespace hansa::managed_etcd
