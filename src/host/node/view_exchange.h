// ViewExchange compares this node's view with those of its peers, because a view that has silently diverged would give
// wrong answers indefinitely (T11, T13). Once a minute, each member compares checksums with the peers that are at the
// same version of `head`. If they differ, the minority reloads its view from etcd. On a tie the members reload one
// after another, because a view cannot serve reads while it loads. In a large cluster, each comparison goes to
// other peers (cluster/membership/scaling.h).
//
// A large view is compared one key range per minute. Reading all of it would take long, and any commit in between would
// invalidate the comparison. Each member moves through the keys independently, but jumps to a range in which a peer has
// found a difference.
//
// It also serves copies of the view (view_fetch.h). The peer verbs are view.size, view.copy and view.part
// (cluster/peer_dispatch.h). Nothing here is on the path of a client request. All constructor arguments must
// outlive the object.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>

#include "base/io/disk.h"
#include "base/io/random.h"
#include "base/log.h"
#include "base/mutex.h"
#include "cluster/membership/membership.h"
#include "cluster/peer_dispatch.h"
#include "store/meta/replica/replicated_store.h"

namespace hansa::node {

inline constexpr io::Duration compare_views_every = std::chrono::minutes(1);
inline constexpr io::Duration view_sums_deadline = std::chrono::seconds(30);
// Records per compared range. All members must use the same value, or equal views would appear to differ. Changing it
// requires a new peer verb.
inline constexpr std::size_t view_part_records = 50'000;
// Concurrent view.copy requests. Further ones fail with ErrorCode::too_many.
inline constexpr std::size_t max_view_copies = 2;

// Tracks which key range of the view to compare next.
//
// Thread safety: all methods are thread-safe.
class ViewCursor {
 public:
  std::string after() const;  // Returns the key after which the next range starts.
  bool differed() const;      // Returns true if the last comparison found a difference.
  // Records the result for the range (after, last]. A range that differs is compared again until it matches.
  void compared(const std::string& after, const std::string& last, bool differs);
  // Moves to the range in which a peer found a difference, unless this node is already rechecking another one.
  void peer_found_difference(const std::string& after);

 private:
  mutable Mutex mutex_;
  std::string after_ HANSA_GUARDED_BY(mutex_);
  bool differed_ HANSA_GUARDED_BY(mutex_) = false;
};

class ViewExchange {
 public:
  ViewExchange(io::Disk& disk, io::Random& random, Logger& log, io::PeerNetwork& peers,
               const cluster::Membership& members, meta::ReplicatedStore& store, std::string directory);

  // If `secret` is not empty, the copies are encrypted with it (view_transfer.h).
  void serve(cluster::PeerDispatch& dispatch, std::string secret = {});
  io::Task<Result<std::uint64_t>> view_bytes();  // Returns the size of a copy.
  // Compares the view with the peers' periodically, until cancelled.
  io::Task<void> compare_loop();
  // Removes copies of the view that a previous run left behind. Blocks. Call before the node serves.
  static void remove_leftovers(io::Disk& disk, const std::string& directory);
  // Returns the number of differences found since the start.
  std::uint64_t differences() const { return differences_; }

 private:
  io::Task<Result<io::PeerResponse>> answer_size();
  io::Task<Result<io::PeerResponse>> answer_copy(std::string secret);
  Result<std::unique_ptr<io::File>> make_copy(const std::string& path, std::uint64_t bytes);
  io::Task<Result<io::PeerResponse>> answer_part(io::PeerRequest request);
  io::Task<Result<void>> compare();
  io::Task<Result<meta::ViewSums>> ask(io::NodeId peer, std::string question);

  io::Disk& disk_;
  io::Random& random_;
  Logger& log_;
  io::PeerNetwork& peers_;
  const cluster::Membership& members_;
  meta::ReplicatedStore& store_;
  std::string directory_;
  // The copies in progress. A response may outlive this object.
  const std::shared_ptr<std::atomic<std::size_t>> copies_ = std::make_shared<std::atomic<std::size_t>>(0);
  std::atomic<std::uint64_t> differences_ = 0;
  ViewCursor cursor_;
  std::uint64_t comparisons_ = 0;
};

// Convert checksums to and from the JSON of view.part. Decoding fails with ErrorCode::corrupt on malformed input.
std::string encode_sums(const meta::ViewSums& sums);
Result<meta::ViewSums> decode_sums(std::string_view text);
// A view.part request: a key range and the sender's checksums of it. Decoding fails with ErrorCode::invalid if it is
// malformed or too long.
struct ViewPartRequest {
  meta::sqlite::SumRange part;
  meta::ViewSums sums;
};
std::string encode_part_request(const ViewPartRequest& question);
Result<ViewPartRequest> decode_part_request(std::string_view text);
// Returns the key prefixes in which two views differ. Returns none if they are at different versions and cannot be
// compared.
std::vector<std::string> differing(const meta::ViewSums& mine, const meta::ViewSums& theirs);
// Returns true if this member should reload its view, given the peers' checksums. On a tie the member with the lowest
// id reloads first. The others reload if the previous comparison differed too (`differed_before`).
bool should_reload(const std::string& self, const meta::ViewSums& mine,
                   const std::map<std::string, meta::ViewSums>& theirs, bool differed_before);

}  // namespace hansa::node
