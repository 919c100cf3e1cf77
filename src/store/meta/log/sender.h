// Sender gets this node's operations into the log, one batch at a time, and maintains the node lease under which it
// sends them. It also ends the leases of silent nodes. Private to this module.
//
// The outcome of a batch is always taken from this node's own view, never from a status code or from a peer.
//
// Thread safety: queue() and leases() are thread-safe. Call the other methods on the store's executor.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "store/meta/log/leases.h"
#include "store/meta/log/operation_queue.h"
#include "store/meta/log/peer_exchange.h"

namespace hansa::meta::log {

class Sender {
 public:
  Sender(const StorePorts& ports, const StoreOptions& options, Health& health, View& view, Reader& reader,
         Writer& writer, PeerExchange& peers);

  OperationQueue& queue() { return queue_; }
  LocalLeases& leases() { return *leases_; }
  NodeLeaseId node_lease() const { return node_lease_; }  // 0 while this node has none.

  io::Task<Result<void>> open_node_lease();
  io::Task<void> run();
  // Sends the queued operations and ends the node lease, unless that takes too long. run() must be in progress.
  io::Task<void> close_node_lease();
  void close();

 private:
  struct Flight {
    BatchId id;
    QueuedOperations operations;
    std::optional<std::vector<OperationResult>> results;
    bool passed_over = false;  // The view skipped entries, one of which may contain the batch.
  };
  void observe(const std::vector<BatchResult>& batches);
  void fail_fast();
  void review_leases();
  io::Duration time_to_next_batch() const;
  io::Task<void> gather();
  io::Task<Result<void>> send_batch();
  io::Task<Result<void>> deliver(std::span<const std::string_view> operations);
  bool is_decided() const;
  void settle(const Flight& flight, bool decided);

  const StorePorts& ports_;
  const Timings& timings_;
  Health& health_;
  View& view_;
  Reader& reader_;
  Writer& writer_;
  PeerExchange& peers_;
  io::Wakeup wakeup_;
  OperationQueue queue_;
  const std::shared_ptr<LocalLeases> leases_;
  ExpiryTimers timers_;
  NodeLeaseId node_lease_ = 0;
  std::uint64_t nonce_;
  std::uint64_t sequence_ = 0;
  io::BootTime renewed_;  // When the last applied batch was sent.
  Flight flight_;
  std::deque<std::size_t> recent_callers_{0};  // How many callers waited at the ends of the latest batches.
  io::Duration last_batch_took_{};
  bool closing_ = false;
};

}  // namespace hansa::meta::log
