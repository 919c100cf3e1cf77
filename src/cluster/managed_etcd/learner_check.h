// Compares the data of a learner with that of etcd's leader, before the learner becomes a voter (H3).
//
// Raft guarantees only equal logs. A learner that replays the log gets other data if the leader's database has a change
// that the log lacks. etcd may refuse to hash a learner's data, but it serves serializable reads, so the records
// themselves are compared.
//
// Thread safety: call it on any executor. The channels must outlive the task.
#pragma once

#include <string>

#include "store/meta/etcd/channel.h"

namespace hansa::managed_etcd {

// How long the learner may take to apply what the leader had committed when the comparison began.
inline constexpr io::Duration learner_catch_up_timeout = std::chrono::seconds(30);

// Compares the keys under `prefix`, with their values, revisions and versions, at the leader's current revision.
// Returns a description of the first difference, or an empty string if there is none. Fails with ErrorCode::timeout if
// the learner lags, and with the errors of Channel. A failure says nothing about the data, so the caller tries again.
io::Task<Result<std::string>> compare_with_leader(meta::etcd::Channel& learner, meta::etcd::Channel& leader,
                                                  std::string prefix);

}  // namespace hansa::managed_etcd
