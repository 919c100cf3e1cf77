// Copies: the bytes of blobs between the members of a cluster: W of them hold a blob before it is named (P1), and who
// lacks one fetches it from who has it.
//
//   confirm   receipts of W members of the layout (H1, H4). Who lacks the bytes is sent them from the own store; who
//             fails or is slow is replaced by another.
//   obtain    the blob from the own store, fetched into it first where it is missing. Any number of simultaneous
//             callers make one fetch, which goes on when they are gone.
//   stream    the same, readable while it comes: its last bytes are given once the whole has the right digest, or the
//             reader fails (H11). For who reads to the end.
//   fill      the same in the background, when nobody waits for the blob: a large one only from a member with a free
//             bulk slot, also from one that is still receiving it (growth.h), so that the members form chains and trees
//             instead of all asking the uploader. Who relays an upload now gives none away. At most fill_rate bytes a
//             second, all together, unless a client comes to wait.
//   unkept    what a client waits for and the own disk is too full to take: from another member, through this one's
//             memory (unkept.h). obtain() gives no more than max_unkept_size bytes so.
//   serve     the verbs blob.get, blob.put and blob.receipt. A peer's blob.get never fetches onward (T9), and
//             receiving has slots of its own and waits for nothing remote (T8).
//
// Thread rule: any executor's thread. What it is given outlives it, and it outlives every call and the network's
// handlers.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "blob/store.h"
#include "catalog/catalog.h"
#include "cluster/replication/partial_blob.h"
#include "cluster/membership/membership.h"
#include "cluster/peer_dispatch.h"
#include "io/semaphore.h"
#include "io/rate_limiter.h"
#include "cluster/replication/pass_through.h"
#include "io/clock.h"
#include "io/random.h"
#include "io/scope.h"
#include "base/mutex.h"

namespace hansa::cluster {

struct CopiesOptions {
  std::uint64_t fill_rate = 0;                               // bytes a second of what nobody waits for; 0: no limit
  std::size_t max_sends = 16;                                // bodies on their way to peers
  std::size_t max_receives = 32;                             // bodies that peers send, written here
  std::size_t max_fetches = 16;                              // large blobs that are fetched for clients
  std::size_t max_small_fetches = 32;                        // others, manifests among them
  std::size_t max_fills = 16;                                // blobs that are fetched though nobody waits
  std::size_t max_serves = 64;                               // bodies that peers read here
  std::size_t max_bulk_serves = 1;                           // large ones for members for whom nobody waits
  std::uint64_t bulk_from = 1024 * 1024;                     // bytes of a blob that is large
  io::Duration bulk_pause = std::chrono::milliseconds(100);  // until those that were busy are asked again
  int bulk_rounds = 60;                                      // of asking, until all are fetched as if somebody waited
  io::Duration ask_limit = std::chrono::seconds(2);          // of a call without a body
  io::Duration stall_limit = std::chrono::seconds(2);        // no byte for so long: another source (T9)
  io::Duration send_stall_limit = std::chrono::seconds(5);   // no byte taken for so long: another target
  io::Duration sync_limit = std::chrono::seconds(10);        // for the peer's fsync, and as much per GiB
  io::Duration patience = std::chrono::seconds(1);           // of a peer for a slot here
  io::Duration own_patience = std::chrono::seconds(30);      // of a client's request for a slot to send or fetch
  io::Duration slow_for = std::chrono::minutes(10);          // a member that was slow is asked for copies last
};

class Copies {
 public:
  // unreadable: the disk gives errors for the file that is here, so another member's takes its place.
  enum class Here : std::uint8_t { serves, unreadable };
  struct Ports {
    io::PeerNetwork& peers;
    const Membership& members;
    blob::BlobStore& blobs;
    catalog::Catalog& catalog;
    io::Clock& clock;
    io::Random& random;
    Logger& log;
  };
  explicit Copies(Ports ports, CopiesOptions options = {});

  void serve(PeerDispatch& dispatch);
  // Where fetches run. Before the first obtain(), stream() or fill(); they end when it is closed.
  void run(io::TaskScope& scope) { scope_ = &scope; }

  // `own` and as many others' as the layout's W asks for; `relayed`: one that is there already (relay.h). Nobody is
  // asked where W is 1. unavailable: that many copies cannot be had now.
  io::Task<Result<std::vector<catalog::Receipt>>> confirm(oci::Digest digest, std::uint64_t size, blob::Receipt own,
                                                          std::optional<catalog::Receipt> relayed = std::nullopt);
  // Whom an upload's second copy may go to while it arrives, the best first; none where no other copy is needed.
  std::vector<io::NodeId> second_copies();
  // An upload had to wait for this member's copy: for a while others are asked for new copies first.
  void note_slow(const io::NodeId& id);
  bool is_slow(const io::NodeId& id) const;

  // unavailable(blob): the bytes cannot be had now; out_of_space, io: of the own disk; too_many; cancelled.
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> obtain(oci::Digest digest, Here here = Here::serves);
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> stream(oci::Digest digest, Here here = Here::serves);

  // The blob is in the own store after it, whatever others were given. The same errors.
  io::Task<Result<void>> fill(oci::Digest digest);

  // An upload's body is relayed by this node for as long as the handle lives: its link is not for others now.
  std::shared_ptr<const void> relaying();

  // The members that may be asked, the best first; `in_layout`: whose receipts count.
  std::vector<io::NodeId> others(bool in_layout);

  // Whether a staged file is one that is written now by obtain() or for a peer: nobody else may discard it.
  bool is_staging(const std::string& id) const;

  std::uint64_t fetched_blobs() const { return fetched_; }  // since the start
  std::uint64_t fetched_bytes() const { return fetched_bytes_; }
  std::uint64_t sent_blobs() const { return sent_; }
  std::uint64_t served_whole() const { return served_whole_; }      // bodies begun for members
  std::uint64_t served_growing() const { return served_growing_; }  // the same, of blobs that were still coming

 private:
  struct Flight;  // a fetch under way
  // What a fetch has come to. Neither: the blob is in the own store.
  struct Landing {
    std::shared_ptr<PartialBlob> growth;            // it still comes
    std::shared_ptr<blob::BlobReader> unkept;  // all of it; the own disk had no room
  };
  enum class Purpose : std::uint8_t { confirm, fetch };

  std::vector<MemberState> candidates(Purpose purpose);
  Result<std::uint64_t> copies_needed();
  bool counts(const MemberState& member, const catalog::Receipt& receipt) const;
  io::Task<Result<catalog::Receipt>> receipt_from(MemberState member, oci::Digest digest, std::uint64_t size);
  io::Task<Result<catalog::Receipt>> send(io::NodeId to, oci::Digest digest, std::uint64_t size);
  struct Fetching;  // the state of one
  io::Task<Result<void>> fetch(oci::Digest digest, bool background);
  io::Task<Result<void>> fetch_round(Fetching* fetching);
  void note_patience(const Fetching& fetching);
  io::Task<Result<void>> fetch_from(io::NodeId source, Fetching* fetching);
  io::Task<Result<void>> begin_anew(Fetching* fetching);
  void show(const oci::Digest& digest, std::shared_ptr<PartialBlob> growth);
  void begin(const oci::Digest& digest);
  bool is_urgent(const oci::Digest& digest) const;
  io::Task<Result<io::PeerResponse>> ask(io::NodeId to, std::string verb, std::string arguments);
  enum class Until : std::uint8_t { begun, ended };
  io::Task<Result<Landing>> join_fetch(oci::Digest digest, bool background, Until until);
  bool join_flight(const oci::Digest& digest, bool background, Until until,
                   const io::Completion<Result<Landing>>& completion);
  void start_fetch(oci::Digest digest, bool background);
  io::Task<void> fly(oci::Digest digest, bool background);
  io::Task<Result<Landing>> land(oci::Digest digest, bool background);
  io::Semaphore& fetch_slots(const oci::Digest& digest, bool background);
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open_here(oci::Digest digest);
  io::Task<void> drop_staged(std::shared_ptr<blob::StagedBlob> staged, std::string id);
  void end_flight(const oci::Digest& digest, const Result<Landing>& outcome);
  io::Task<Result<std::shared_ptr<PassThroughReader>>> pass_from(io::NodeId source, oci::Digest digest,
                                                             MemoryBudget::Held place);
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> read_unkept(oci::Digest digest);
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> pass_through(oci::Digest digest);

  io::Task<Result<io::PeerResponse>> on_get(io::PeerRequest request);
  io::Task<Result<io::PeerResponse>> serve_growing(oci::Digest digest, std::uint64_t offset, GetTerms terms);
  io::Task<Result<io::Semaphore::Held>> serving_slot(GetTerms terms, std::uint64_t size);
  io::Task<Result<io::PeerResponse>> on_put(io::PeerRequest request);
  io::Task<Result<io::PeerResponse>> on_receipt(io::PeerRequest request);

  const Ports ports_;
  const CopiesOptions options_;
  io::Semaphore sends_;
  io::Semaphore receives_;
  io::Semaphore fetches_;
  io::Semaphore small_fetches_;
  io::Semaphore fills_;
  io::Semaphore serves_;
  io::Semaphore bulk_serves_;
  const std::shared_ptr<std::atomic<int>> relaying_ = std::make_shared<std::atomic<int>>(0);
  mutable Mutex mutex_;
  std::map<oci::Digest, std::shared_ptr<Flight>> flights_;
  std::set<std::string> staging_;
  std::map<io::NodeId, std::size_t> sending_;  // bodies under way, by target
  std::map<io::NodeId, io::MonotonicTime> slow_until_;
  io::TaskScope* scope_ = nullptr;
  io::RateLimiter fill_throttle_;
  std::atomic<int> refused_ = 0;  // rounds that the next large blob need not wait for a free slot: the last one did
  MemoryBudget unkept_memory_{"blobs in memory while the disk is full", max_unkept_memory};
  MemoryBudget passing_{"large blobs from members while the disk is full", max_passing};
  std::atomic<std::uint64_t> fetched_ = 0;
  std::atomic<std::uint64_t> fetched_bytes_ = 0;
  std::atomic<std::uint64_t> sent_ = 0;
  std::atomic<std::uint64_t> served_whole_ = 0;
  std::atomic<std::uint64_t> served_growing_ = 0;
};

}  // namespace hansa::cluster
