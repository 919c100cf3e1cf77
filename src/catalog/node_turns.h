// NodeTurns makes the nodes of a cluster take turns at a busy record (ADR 46). Otherwise the node that is nearest to
// the metadata store would win every race. A node that has written such a record waits until the record has been
// written once for each other node, or until the others have stopped writing it. This needs no message, and safety does
// not depend on it.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/lru.h"
#include "catalog/query/snapshot.h"

namespace hansa::catalog {

// Each other node gets twice the duration of this node's commit, within these limits. That is the time for one commit
// that is already outdated, and for its repetition.
inline constexpr io::Duration min_turn_length = std::chrono::milliseconds(16);
inline constexpr io::Duration max_turn_length = std::chrono::milliseconds(500);
inline constexpr std::uint64_t commits_per_idle_turn = 4;  // While no other node writes the record.
inline constexpr std::size_t max_awaited_turns = 16;
inline constexpr std::size_t max_remembered_turns = 4096;  // A node that forgets a record only competes for it early.

class NodeTurns {
 public:
  // Notes that this node's commit at `revision`, which took from `began` to `now`, has written the busy records.
  Result<void> note(Snapshot& view, const std::vector<std::string>& contested, Revision revision,
                    io::MonotonicTime began, io::MonotonicTime now, io::Duration max_length = max_turn_length);
  // Returns false if pause() would return zero, without reading the view.
  bool knows_any(const std::vector<std::string>& contested);
  // Returns zero if it is this node's turn at all the records, and otherwise the time after which to ask again.
  Result<io::Duration> pause(Snapshot& view, const std::vector<std::string>& contested, io::MonotonicTime now);

 private:
  struct Turn {
    std::uint64_t version = 0;  // Of the record after this node's commit.
    std::uint64_t other_nodes = 0;
    std::uint64_t streak = 0;  // The commits of this node that directly preceded that one.
    io::MonotonicTime ended;
    io::Duration length{};
  };

  Mutex mutex_;
  Lru<std::string, Turn> turns_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::catalog
