// LostChanges tells the operator what a rollback of the metadata has taken from this node's view.
//
// The store calls save() before it discards the view, and report() when it has loaded the older state. save() copies
// the view to <view>.before-rollback. report() compares the two, writes lost-changes-N.txt beside them, and removes the
// copy. If the process ends between the calls, the next one writes the report.
//
// Thread safety: use it only for the writer of the view, one call at a time. save() and the constructor block.
// The references must outlive the object.
#pragma once

#include <atomic>
#include <functional>
#include <string>

#include "store/meta/replica/feed_thread.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::meta {

// Returns one line without secrets on how a record differs, or empty text if that does not concern an operator. Either
// argument is null if the record is absent from that state.
using DescribeDifference = std::function<std::string(const KeyValue* before, const KeyValue* now)>;

class LostChanges {
 public:
  // If `describe` is null, nothing is saved or reported.
  LostChanges(io::Disk& disk, io::Clock& clock, Logger& log, const std::string& view_path, DescribeDifference describe);

  // Does nothing for a view that is incomplete or corrupt. After an error the caller must keep the view, and try again.
  Result<void> save(sqlite::Replica& view);
  // Does nothing unless a copy is waiting. Logs a failure, and then keeps the copy for the next process.
  // REQUIRES: `view` is complete.
  io::Task<void> report(sqlite::Replica& view, FeedThread& thread);

 private:
  Result<void> write_copy(sqlite::Replica& view);
  Result<void> write_report(sqlite::Replica& view);

  io::Disk& disk_;
  io::Clock& clock_;
  Logger& log_;
  const std::string directory_;
  const std::string copy_;
  const DescribeDifference describe_;
  std::atomic<bool> due_;
};

}  // namespace hansa::meta
