// Writer appends batches of this node and of its peers to the log. It has one entry in flight, and the batches that
// arrive meanwhile share the next. Private to this module.
//
// Thread safety: use it on the store's executor.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <vector>

#include "store/meta/log/reader.h"

namespace hansa::meta::log {

class Writer {
 public:
  Writer(const StorePorts& ports, const StoreOptions& options, Health& health, LogClient& client, View& view,
         Reader& reader)
      : ports_(ports), options_(options), health_(health), client_(client), view_(view), reader_(reader) {}

  // Called with the view's last entry from before an append.
  std::function<void(std::uint64_t entry)> on_appended;

  io::Task<void> run();
  // Returns when the view has applied the batch, or shows that it will be skipped. After an error the batch may still
  // be applied.
  io::Task<Result<void>> append(BatchId id, io::SharedBytes batch);

 private:
  struct Queued {
    BatchId id;
    io::SharedBytes bytes;
    io::Completion<Result<void>> done;
  };
  std::vector<Queued> take_group();
  io::Task<Result<void>> write(const std::vector<Queued>& group);
  io::Task<Result<void>> create_and_apply(Entry entry);
  io::Task<Result<void>> check_successor(Entry entry);
  io::Task<void> yield_to_other_writers();

  const StorePorts& ports_;
  const StoreOptions& options_;
  Health& health_;
  LogClient& client_;
  View& view_;
  Reader& reader_;
  std::deque<Queued> queue_;
  io::Wakeup wakeup_;
  io::MonotonicTime last_append_ended_;
  io::Duration last_append_took_{};
  // The slot after which the writer last found no entry, and when that read began.
  std::uint64_t checked_slot_ = 0;
  io::BootTime checked_;
  int streak_ = 0;  // The number of appends that followed each other closely.
};

}  // namespace hansa::meta::log
