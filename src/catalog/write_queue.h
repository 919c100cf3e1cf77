// WriteQueue orders this node's operations that meet at a record (ADR 46). Each group of them forms a line. The first
// operation *leads*: it plans those behind it too, commits them with its own, and passes the lead on when it leaves.
// There is no background task, and an operation that meets no other never waits.
//
// The queue only avoids conflicts. The compares of each commit keep it safe, whatever the order is.
//
// Thread safety: the queue may be used from any executor, and must outlive its places. A place belongs to one task.
#pragma once

#include <chrono>
#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/wakeup.h"
#include "base/mutex.h"
#include "catalog/catalog.h"

namespace hansa::catalog {

inline constexpr std::size_t max_shared_operations = 32;  // In one commit, whose own limits may allow fewer.
inline constexpr io::Duration max_queue_wait = std::chrono::seconds(30);

// One operation's part in a commit.
struct CommitShare {
  std::string operation;
  std::optional<ActivityRecord> entry;
  Revision planned_at = 0;
  bool affects_readers = false;
  Result<meta::CommitOutcome> outcome = meta::CommitOutcome{};
  // Set if the leader was cancelled before it knew the outcome. The operation must then settle this commit (H8).
  std::shared_ptr<const meta::Commit> unsettled;
};
// Has one element for each change that the leader has borrowed, which is empty if the commit lacks that operation.
using CommitShares = std::vector<std::optional<CommitShare>>;

class WriteQueue {
  struct Writer;
  struct Line;

 public:
  class Place {
   public:
    // `change` must outlive the place. Another task may plan it, on any thread, but only during wait().
    Place(WriteQueue& queue, const Change& change) : queue_(queue), change_(change) {}
    Place(const Place&) = delete;
    Place& operator=(const Place&) = delete;
    ~Place() { leave(); }

    // Joins the line that has one of the keys, or leads a new one. Unless it leads, the caller must call wait().
    void enter(const std::vector<std::string>& contested);
    bool leads() const { return leads_; }
    // Returns the operation's part in the commit of another, or nullopt once it leads. If the task is cancelled, fails
    // with ErrorCode::cancelled, or returns an unknown outcome if that commit is in progress.
    io::Task<Result<std::optional<CommitShare>>> wait();
    // Does nothing if the operation is in no line.
    void leave();

    // The rest is for the leader. borrow() returns the changes that are next in line, whose tasks cannot end until
    // give_back() has said which of them the commit includes.
    std::vector<const Change*> borrow();
    void give_back(const CommitShares& shares);
    // Makes these the keys by which other operations join the line.
    void claim(const std::vector<std::string>& contested);
    // Ends the wait of the included operations. With no shares, as after a conflict, they keep their places.
    void hand_out(CommitShares shares);
    // Ends the wait of all followers with `error`. REQUIRES: none is borrowed or in a commit.
    void fail_followers(const Error& error);
    bool has_followers() const;

   private:
    enum class Step : std::uint8_t { waits, must_stay, leads, served, withdrawn, abandoned };
    Step next_step(bool is_cancelled);

    WriteQueue& queue_;
    const Change& change_;
    bool leads_ = false;
    std::shared_ptr<Line> line_;
    std::shared_ptr<Writer> writer_;  // Null unless it has had to wait.
    std::vector<std::shared_ptr<Writer>> borrowed_;
  };

 private:
  void set_keys(const std::shared_ptr<Line>& line, const std::vector<std::string>& contested) HANSA_REQUIRES(mutex_);

  Mutex mutex_;  // Also guards every Line and Writer.
  std::map<std::string, std::shared_ptr<Line>> lines_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::catalog
