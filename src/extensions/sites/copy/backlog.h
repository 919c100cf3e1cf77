// Backlog has the latest value of each item that a standby has received and not yet stored. It is kept in memory,
// because a scan finds the same items again.
//
// Thread safety: use it on one executor. Change::is_outdated may be read on any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "extensions/sites/pairing/pairing.h"
#include "extensions/sites/state/items.h"

namespace hansa::sites {

inline constexpr std::size_t max_backlog = 50'000;  // Further new images are left to a later scan.
inline constexpr io::Duration first_retry_delay = std::chrono::milliseconds(500);
inline constexpr io::Duration max_retry_delay = std::chrono::seconds(30);

// A state of the primary whose items were all stored or in the backlog.
struct Checkpoint {
  std::uint64_t number = 0;  // Counts from 1. It is 0 before the first one.
  CopyPoint point = {};
};

struct Change {
  std::shared_ptr<const Item> item;
  // Set once the value must no longer be stored. A newer push does not set it, or a busy tag would never arrive.
  std::shared_ptr<std::atomic<bool>> is_outdated;
  std::shared_ptr<const Checkpoint> checkpoint;  // At which the value was the latest.
  // For a removal: an earlier image of its repository has not arrived. For a purge: any earlier change of one has not.
  bool has_predecessor = false;
};
using Changes = std::vector<Change>;

class Backlog {
 public:
  explicit Backlog(std::size_t limit = max_backlog) : limit_(limit) {}

  void add(Item item);
  // Says that the backlog has every difference from the primary at `point`, unless it has dropped some.
  void reach(CopyPoint point);
  // Makes all changes outdated, before a scan.
  void clear();
  // Returns true once there is space for the changes that add() has dropped.
  bool needs_scan() const { return has_dropped_ && entries_.size() <= limit_ / 2; }

  // Returns the changes of access whose revocations are not stored, and notes that one's are.
  Changes unrevoked() const;
  void note_revoked(const Change& change);
  // Returns the changes that are due in the primary's order, by *lane*. The additions to one repository form the lane
  // of that name. All removals and all access form the lane "". The lanes in `busy` are omitted.
  std::map<std::string, Changes> due(io::BootTime now, const std::set<std::string>& busy) const;
  // Removes the change after a success. ErrorCode::precondition says that it waits for another one.
  void finish(const Change& change, const Result<void>& outcome, io::BootTime now);

  bool will_add(const std::string& key) const;
  std::size_t size() const { return entries_.size(); }
  Checkpoint copied() const;  // Returns the latest checkpoint whose items are all stored.
  std::string error() const;  // Describes a change that has failed repeatedly, or is empty.

 private:
  struct Entry {
    Change change;                 // Its checkpoint is the last one at which this site had the primary's value.
    std::uint64_t received_after;  // The number of the last checkpoint before this value.
    std::string lane;
    std::string image_repository;  // Empty unless it is a tag or a manifest.
    bool has_revocations = false;
    unsigned failures = 0;
    io::BootTime retry_at = {};
    std::string error = {};
  };

  const std::size_t limit_;
  std::map<std::string, Entry> entries_;
  std::shared_ptr<const Checkpoint> reached_ = std::make_shared<const Checkpoint>();
  bool has_dropped_ = false;
};

}  // namespace hansa::sites
