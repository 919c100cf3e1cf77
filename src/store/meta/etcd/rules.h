// The decision logic of etcd::Store as pure functions: how a commit becomes a transaction, which versions of etcd have
// reliable reads, and whether a change set continues the history of the view.
#pragma once

#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "store/meta/etcd/channel.h"
#include "store/meta/store.h"

namespace hansa::meta::etcd {

struct ServerVersion {
  unsigned major = 0;
  unsigned minor = 0;
  unsigned patch = 0;
  auto operator<=>(const ServerVersion&) const = default;
};
// Parses a version such as "3.4.23" or "3.6.9-rc.1". Returns 0.0.0 if the text is malformed.
ServerVersion parse_version(std::string_view text);
// Returns false for versions before 3.4.42, 3.5.28 and 3.6.9, whose linearizable reads can be stale (H2). Barriers must
// then go through the Raft log.
bool reads_are_linearizable(const ServerVersion& version);
// Older versions lack learners, which Hansa needs.
inline constexpr ServerVersion oldest_version{3, 4, 0};

// Returns the first key after all keys that start with `prefix`.
std::string prefix_end(std::string_view prefix);

// Converts a commit to an etcd transaction. For a deleted key without a compare, `mod_of` must return its mod revision
// in the view, or 0 if it is absent.
TxnRequest to_transaction(const Commit& commit, std::string_view prefix,
                          const std::function<Revision(const std::string& key)>& mod_of);

struct HeadPosition {  // The version and operation id of `head`, which identify the last commit in a view.
  std::uint64_t version = 0;
  std::string operation;
  bool operator==(const HeadPosition&) const = default;
};

// The last positions that a view went through. Thread safety: not thread-safe.
class RecentHeads {
 public:
  // REQUIRES: versions do not decrease.
  void add(const HeadPosition& head);
  // Returns false if the view saw another operation at this version, which means that the histories have diverged.
  // Returns true if the version is too old to check.
  bool agree_with(std::uint64_t version, std::string_view operation) const;

 private:
  static constexpr std::size_t max_heads = 1000;
  std::deque<HeadPosition> heads_;  // Oldest first.
};

enum class Sequence : std::uint8_t {
  follows,  // Apply the change set.
  gap,      // Events are missing. Reload the view.
  foreign,  // Another program wrote under the prefix. Apply the change set and raise the alarm.
};
// Classifies `changes`, the next change set received after `head`, and advances `head`.
Sequence check_sequence(HeadPosition& head, const ChangeSet& changes);

// Returns true if a linearizable read of `head` (`version`, `operation`, `revision`) proves that etcd was rolled back
// relative to a view at `view` and revision `applied` (H2).
bool was_rolled_back(const HeadPosition& view, Revision applied, std::uint64_t version, std::string_view operation,
                     Revision revision);

}  // namespace hansa::meta::etcd
