// Chains is one node's part in the distribution chains of a group (docs/design/chains.md). When many nodes need the
// same large blob, each of them reads it from one other node while that is still receiving it, so that every node sends
// about one copy.
//
// This class answers the other nodes, as a tracker and as a source. A transfer of this node participates through a
// Receiver (receiver.h), which ChainOrigin (chain_origin.h) adapts to a blob::Fetcher.
//
// Chains decides nothing about access. Transfers exchange bytes only if their keys are equal, and a stored copy is used
// only if the caller's Supplier opens it.
//
// Thread safety: call run() first. The other methods may be called from any executor. This object must outlive its
// receivers and the scope.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/peer_records.h"
#include "base/io/scope.h"
#include "base/io/wakeup.h"
#include "base/log.h"
#include "base/lru.h"
#include "base/mutex.h"
#include "base/resource_budget.h"
#include "store/blob/chain/download_window.h"
#include "store/blob/chain/group.h"
#include "store/blob/chain/receiver_list.h"
#include "store/blob/copy_checks.h"
#include "store/blob/fetch/in_flight_fetches.h"

namespace hansa::chain {

// A node that expects the first bytes of a blob answers Reply::wait after this time, which shows that it works.
inline constexpr io::Duration max_answer_wait = std::chrono::seconds(1);
// A smaller blob has no list. Every node reads it from the owner, which costs less than the reports would.
inline constexpr std::uint64_t min_tracked_size = max_bytes_per_source / max_readers_per_source;
inline constexpr std::size_t max_tracked_blobs = 16'384;
inline constexpr std::size_t max_windows = 8;  // Further blobs that cannot be stored are not forwarded.
// How long a node remembers that a blob arrived with wrong bytes, and which node has sent them.
inline constexpr io::Duration wrong_bytes_memory = std::chrono::minutes(10);
inline constexpr std::size_t max_remembered_mismatches = 1024;

// What this node can supply of the requested blob, apart from its running transfer. The caller of Chains::answer() has
// checked that the other node may have it.
struct Supplier {
  // Opens a verified copy. Any failure means that there is none.
  std::function<io::Task<Result<std::shared_ptr<blob::BlobReader>>>()> open;
  // Starts or joins this node's own transfer, and returns when its first bytes have arrived. It must continue if the
  // call is cancelled. An error becomes Reply::origin_error. May be null.
  std::function<io::Task<Result<void>>()> fetch = nullptr;
};

// The wrong bytes that this node has received for a blob.
struct Mismatches {
  std::uint64_t count = 0;
  std::string suspect = {};  // See Report::suspect.
};

class Receiver;

class Chains {
 public:
  // A tracker that fails gets a penalty in `peers`.
  Chains(io::Clock& clock, Logger& log, io::PeerRecords& peers) : clock_(clock), log_(log), peers_(peers) {}
  // Sets the scope in which the receivers report. Closing the scope ends their reports.
  void run(io::TaskScope& scope) { scope_ = &scope; }

  // Answers the request of node `from` for the blob `key`. `self` is Group::self(). Fails with ErrorCode::not_found if
  // this node cannot supply the requested bytes, and with ErrorCode::too_many beyond the limits of the tracker.
  io::Task<Result<Reply>> answer(blob::FetchKey key, std::string self, std::string from, Request request,
                                 Supplier supplier);
  // Tells `nodes` in the background that they may have sent wrong bytes of the blob of `group`.
  void ask_to_check(const std::shared_ptr<Group>& group, const std::vector<std::string>& nodes);
  // Returns true if a transfer of this node has this key, and other nodes may read from it.
  bool is_receiving(const blob::FetchKey& key) const { return find_receiver(key) != nullptr; }
  // Waits until the nodes that report this blob to this node have all finished, but at most for `limit`. Returns at
  // once if this node is not their tracker. Fails only with ErrorCode::cancelled.
  io::Task<Result<void>> await_receivers(blob::FetchKey key, io::Duration limit);
  // Works like the above on any node of the chain that has a verified copy of `size` bytes, by asking the tracker.
  io::Task<Result<void>> await_receivers(blob::FetchKey key, std::shared_ptr<Group> group, std::uint64_t size,
                                         io::Duration limit);
  // Returns a window for a blob that this node passes to a client without storing it, or null beyond max_windows.
  std::shared_ptr<DownloadWindow> new_window(std::uint64_t size);

 private:
  friend class Receiver;

  io::Task<Reply> check_copy(blob::FetchKey key, Supplier supplier);
  std::shared_ptr<Receiver> find_receiver(const blob::FetchKey& key) const;
  bool is_tracking(const blob::FetchKey& key) const;
  // Answers a report as the tracker. `own` describes what this node has of the blob, unless it is the reporter.
  Result<Reply> track(const blob::FetchKey& key, const std::string& from, Report report, const std::string& self = {},
                      std::optional<Report> own = std::nullopt);

  // Returns false if another receiver has the key already.
  bool add_receiver(const blob::FetchKey& key, std::shared_ptr<Receiver> receiver);
  void remove_receiver(const blob::FetchKey& key);
  void spawn(io::Task<void> reports);
  Mismatches mismatches(const blob::FetchKey& key);
  Mismatches add_mismatch(const blob::FetchKey& key, std::string suspect);

  struct RecentMismatches {
    Mismatches mismatches;
    io::MonotonicTime at;
  };

  io::Clock& clock_;
  Logger& log_;
  io::PeerRecords& peers_;
  io::TaskScope* scope_ = nullptr;
  ResourceBudget windows_{"blobs that are forwarded without being stored", max_windows};
  LruCache<std::string, RecentMismatches> mismatches_{{.weight = max_remembered_mismatches}};
  blob::CopyChecks checks_{clock_, log_};
  mutable Mutex mutex_;
  std::map<blob::FetchKey, std::shared_ptr<Receiver>> receivers_ HANSA_GUARDED_BY(mutex_);
  std::map<blob::FetchKey, ReceiverList> lists_ HANSA_GUARDED_BY(mutex_);
  io::Condition list_removed_{mutex_, "the other receivers of a blob"};
  io::MonotonicTime swept_at_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::chain
