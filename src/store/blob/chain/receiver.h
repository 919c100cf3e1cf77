// Receiver is one transfer of this node in a distribution chain (chains.h). It asks the tracker for a source, reports
// its progress in the background, and lets other nodes read the bytes that have arrived. Its user stores and verifies
// the bytes, and reads from the origin when it is told to:
//
//   while (!done) {
//     auto transfer = co_await receiver->open(offset);   // nullopt: read from the origin
//     ... co_await receiver->watch(read) ... receiver->advance(offset) ...
//     if (failed && !receiver->recover(error)) handle the error of the origin
//   }
//   receiver->finish(true);
//
// Thread safety: open(), watch() and recover() serve one task. All methods may be called from any thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/io/wakeup.h"
#include "store/blob/chain/chains.h"
#include "store/blob/fetch/origin.h"

namespace hansa::chain {

inline constexpr io::Duration report_timeout = std::chrono::seconds(3);
inline constexpr std::size_t max_tracker_attempts = 3;  // This node then tracks the blob itself.
// How long a node is not asked as a tracker after it has failed, and after it has not answered at all.
inline constexpr io::Duration failed_tracker_suspension = std::chrono::seconds(5);
inline constexpr io::Duration silent_tracker_suspension = std::chrono::seconds(30);
// A receiver leaves the chain for the origin after this many mismatches, or this long without a byte.
inline constexpr std::uint64_t max_mismatches_in_chain = 2;
inline constexpr io::Duration max_wait_in_chain = std::chrono::minutes(10);

// Converts the error of a read from another node for Receiver::recover(), so that it is mistaken neither for a
// mismatch, nor for a fault of the local disk, nor for a timeout of the user.
Error as_peer_error(const Error& error);

class Receiver : public std::enable_shared_from_this<Receiver> {
 public:
  struct Options {
    blob::FetchKey key;
    std::shared_ptr<Group> group;
    std::optional<std::uint64_t> size = std::nullopt;  // A node that states another size counts as failed.
    // False if the user will not call offer(). It then reads from the owner or the origin, and is not in the list.
    bool forwards = true;
  };
  // How other nodes read the bytes that this node has received. It must not own the user.
  struct Offer {
    std::function<io::Task<Result<std::shared_ptr<io::ByteSource>>>(std::uint64_t offset)> open;
    std::function<std::uint64_t()> first = nullptr;  // Returns the lowest offset that is left. Null stands for 0.
  };

  // The user must call finish().
  static std::shared_ptr<Receiver> begin(Chains& chains, Options options);
  Receiver(Chains& chains, Options options);  // Use begin().

  // Opens the bytes from `offset` on at another node, or returns nullopt if the user should read them from the origin.
  // Call it only with the permit and the space for the transfer (T8). Fails with ErrorCode::cancelled, and with the
  // Reply::origin_error of the owner. `has_client` is asked before each request, and null stands for true.
  io::Task<Result<std::optional<blob::Transfer>>> open(std::uint64_t offset,
                                                       std::function<bool()> has_client = nullptr);
  // Runs a read of the opened source, and cancels it if the tracker chooses another. Pass its error to recover().
  io::Task<Result<std::size_t>> watch(io::Task<Result<std::size_t>> read);
  // Returns true if the user should call open() again, and false if the error is that of the origin or a cancellation.
  // ErrorCode::invalid means that the bytes do not match the digest, and that the user has discarded them.
  bool recover(const Error& error);
  void advance(std::uint64_t received);
  void offer(std::uint64_t size, Offer offer);
  // `complete` means that Supplier::open now finds a verified copy. Later calls have no effect.
  void finish(bool complete);

  // Notes that a client waits, here or further down the chain.
  void make_urgent();
  bool is_urgent() const;
  Group& group() const { return *options_.group; }

 private:
  friend class Chains;

  Report report() const;
  bool has_bytes() const;
  // Returns true if this receiver has no source, because the node that it takes for the owner has told it to wait.
  bool awaits_owner() const;
  // Returns false if there is neither an offer nor an end after `limit`.
  io::Task<bool> await_bytes(io::Duration limit);
  io::Task<Result<blob::Transfer>> forward(std::uint64_t offset);

  io::Task<Result<Reply>> join(std::uint64_t offset);
  io::Task<Result<Reply>> read_from(std::string source, std::uint64_t offset);
  std::optional<blob::Transfer> accept(const std::string& source, Reply reply, std::uint64_t offset);
  std::optional<std::string> next_source();
  void drop_source(const std::string& source, const std::string& reason);
  void restart();
  bool must_reopen() const;

  std::optional<std::string> find_tracker(std::set<std::string>& tried) const;
  io::Task<Result<Reply>> ask_tracker(std::optional<std::string> tracker, Request request);
  bool is_suspended(const std::string& node) const;
  void suspend_after(const std::string& tracker, const Error& error);
  void suspend_culprit(const std::string& node);
  static io::Task<void> ask_suspect(std::shared_ptr<Receiver> self, std::string suspect);
  static io::Task<void> keep_reporting(std::shared_ptr<Receiver> self);
  io::Task<void> report_once(int& timeouts);

  Chains& chains_;
  const Options options_;
  // begin() sets these two.
  bool forwards_ = false;   // Chains passes the requests of other nodes to this receiver.
  bool is_listed_ = false;  // It also reports to a tracker.
  io::Wakeup finished_signal_;
  std::set<std::string> refused_by_;  // Trackers. Only keep_reporting() uses it.

  mutable Mutex mutex_;
  Report report_ HANSA_GUARDED_BY(mutex_);  // Report::source is the source that the tracker chose last.
  std::optional<std::string> opened_ HANSA_GUARDED_BY(mutex_);  // The source that the user reads.
  bool opened_urgent_ HANSA_GUARDED_BY(mutex_) = false;
  std::set<std::string> senders_ HANSA_GUARDED_BY(mutex_);  // The sources of the received bytes.
  std::size_t fruitless_ HANSA_GUARDED_BY(mutex_) = 0;      // Failed sources since the last byte.
  std::optional<io::MonotonicTime> progressed_at_ HANSA_GUARDED_BY(mutex_);
  std::optional<io::MonotonicTime> waiting_since_ HANSA_GUARDED_BY(mutex_);
  bool told_to_wait_ HANSA_GUARDED_BY(mutex_) = false;  // By the latest reply to join().
  bool stays_at_origin_ HANSA_GUARDED_BY(mutex_) = false;
  bool reports_ HANSA_GUARDED_BY(mutex_) = false;  // keep_reporting() has been started.
  std::optional<Offer> offer_ HANSA_GUARDED_BY(mutex_);
  io::Condition offered_{mutex_, "the first bytes of a blob"};
};

}  // namespace hansa::chain
