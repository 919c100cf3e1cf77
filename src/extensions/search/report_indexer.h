// ReportIndexer reads the scan reports that the index file has queued, and stores which vulnerabilities they list.
// The methods fail like Index::write().
//
// Thread safety: use it on one executor. The arguments of the constructor must outlive it.
#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "extensions/scan/results/report_reader.h"
#include "extensions/search/index.h"
#include "extensions/search/report_rows.h"
#include "extensions/search/service.h"
#include "store/meta/replica/feed_thread.h"

namespace hansa::search {

class ReportIndexer {
 public:
  // `thread` is the one that writes the index.
  ReportIndexer(const Ports& ports, Index& index, meta::FeedThread& thread)
      : ports_(ports), index_(index), thread_(thread), reader_(ports.plane, 0) {}

  // Makes the first attempt for a batch of reports. Returns true if there were any, so that more may be waiting.
  io::Task<Result<bool>> read_new(io::Duration timeout);
  // Makes another attempt for a batch of those that could not be read. Returns true if one has succeeded.
  io::Task<Result<bool>> retry(io::Duration timeout);

 private:
  using Listing = std::function<Result<std::vector<UnreadReport>>(ReportRows&)>;
  struct Outcome {
    std::size_t tried = 0;
    std::size_t read = 0;
  };
  io::Task<Result<Outcome>> read_batch(Listing listing, io::Duration timeout);
  // Runs `change` on the thread, in a transaction.
  io::Task<Result<void>> write(std::function<Result<void>(ReportRows&)> change);

  const Ports ports_;
  Index& index_;
  meta::FeedThread& thread_;
  scan::ReportReader reader_;
};

}  // namespace hansa::search
