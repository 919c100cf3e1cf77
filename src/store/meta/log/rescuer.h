// Rescuer looks for items that the log has lost, and makes up for them with a checkpoint of this node's view. It does
// so only if the view's hash chain joins the surviving end of the log, no peer is ahead and no restore followed,
// because anything else could fork the log. Otherwise the node stays read-only, and the Rescuer saves the view in the
// bucket for a restore. Private to this module.
//
// Thread safety: use it on the store's executor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "store/meta/log/trimmer.h"

namespace hansa::meta::log {

class Rescuer {
 public:
  struct Parts {
    const StorePorts& ports;
    const std::string& prefix;  // See StoreOptions.
    const Timings& timings;
    Health& health;
    LogClient& client;
    Checkpoints& checkpoints;
    View& view;
    Reader& reader;
    PeerExchange& peers;
    Sender& sender;
    Trimmer& trimmer;
  };
  explicit Rescuer(Parts parts) : parts_(parts) {}

  // Inspects the log after wake() and while it is damaged. The node that writes the checkpoints also does so every
  // `verify_interval`.
  io::Task<void> run();
  void wake();

  // How many of the entries after the newest checkpoint an inspection looks for. With `part`, and in a log that cannot
  // be listed, it looks for a limited number and the next inspection continues behind them.
  enum class Extent : std::uint8_t { whole, part };
  // Succeeds if the log is sound or was repaired. Fails with Health::damage() if this node must not repair it.
  io::Task<Result<void>> inspect(bool may_save_view = true, Extent extent = Extent::whole);
  // The same within a time limit, because the node's disk may not outlive it.
  io::Task<void> inspect_before_stop();

 private:
  using Listed = std::vector<ListedCheckpoint>;
  io::Task<Result<void>> repair(Extent extent);
  // These return a description of the first loss, or empty text.
  io::Task<Result<std::string>> find_lost_entry(Extent extent);
  io::Task<Result<std::string>> find_lost_suspect();
  io::Task<Result<std::string>> find_lost_checkpoint(TrimPoint point, const Listed& listed);
  io::Task<Result<void>> review_saved_views(const Listed& listed, bool may_remove);
  io::Task<Result<void>> join_end(std::size_t answers);
  io::Task<Result<void>> save_view();
  // Narrows [first, last] to at most `limit` entries, which follow those of the previous inspection if there are any.
  void select_part(std::uint64_t& first, std::uint64_t& last, std::uint64_t limit) const;

  const Parts parts_;
  io::Semaphore inspecting_{"inspections of the commit log", 1};
  io::Wakeup wakeup_;
  std::uint64_t probed_ = 0;  // The last entry that the previous inspection has found, or 0 to start over.
  bool woken_ = false;
  bool found_loss_ = false;  // And it is not repaired yet.
};

}  // namespace hansa::meta::log
