// What members do with each other's views (traps T11 and T13): each minute all compare hash sums, since a view that
// went wrong silently would answer wrongly for ever. Of those that stand at the same version of `head` and differ the
// fewer load their views anew from the truth, and one after the other where they are as many: a view that is loading
// answers nothing. A member also hands out a copy of its file to who was away too long (view_fetch.h).
//
// A large view is compared part by part, one each minute: to read all of it takes long, and a commit meanwhile makes
// the comparison void. Each member goes its own way through the keys; who differs from another looks where it looks.
//
// Verbs served: view.copy, view.part (cluster/peer_dispatch.h). Everything given outlives it. Loops run in the node's
// scope; nothing here is on a request's path.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>

#include "base/log.h"
#include "cluster/membership/membership.h"
#include "cluster/peer_dispatch.h"
#include "io/disk.h"
#include "io/random.h"
#include "meta/etcd/store.h"
#include "base/mutex.h"

namespace hansa::node {

inline constexpr io::Duration compare_views_every = std::chrono::minutes(1);
inline constexpr io::Duration view_sums_deadline = std::chrono::seconds(30);
// Records in one part. Members that disagree on it would differ where their records do not: another number needs
// another verb.
inline constexpr std::size_t view_part_records = 50'000;
inline constexpr std::size_t max_view_copies = 2;  // served at the same time; more are too_many

// Which part of the view a member compares next. Thread-safe.
class ViewWalk {
 public:
  std::string after() const;  // the part begins behind this key
  bool differed() const;      // at the last look
  // The part behind `after`, up to `last`, was compared. One that differs is looked at again, until it does not.
  void compared(const std::string& after, const std::string& last, bool differs);
  // A peer found a difference behind `after`. Who has one to look at already stays there.
  void differs_behind(const std::string& after);

 private:
  mutable Mutex mutex_;
  std::string after_;
  bool differed_ = false;
};

class ViewExchange {
 public:
  ViewExchange(io::Disk& disk, io::Random& random, Logger& log, io::PeerNetwork& peers,
               const cluster::Membership& members, meta::etcd::Store& store, std::string directory);

  void serve(cluster::PeerDispatch& dispatch);
  // Compares with the peers for as long as the task lives.
  io::Task<void> compare_loop();
  // Copies that an earlier process left. Blocks; before the node serves.
  static void remove_leftovers(io::Disk& disk, const std::string& directory);
  // Differences found since the start.
  std::uint64_t differences() const { return differences_; }

 private:
  io::Task<Result<io::PeerResponse>> answer_copy();
  io::Task<Result<io::PeerResponse>> answer_part(io::PeerRequest request);
  io::Task<Result<void>> compare();
  io::Task<Result<meta::etcd::ViewSums>> ask(io::NodeId peer, std::string question);

  io::Disk& disk_;
  io::Random& random_;
  Logger& log_;
  io::PeerNetwork& peers_;
  const cluster::Membership& members_;
  meta::etcd::Store& store_;
  std::string directory_;
  std::atomic<std::size_t> copies_ = 0;
  std::atomic<std::uint64_t> differences_ = 0;
  ViewWalk walk_;
};

// The sums as a peer sends them, and back. corrupt: not understood.
std::string encode_sums(const meta::etcd::ViewSums& sums);
Result<meta::etcd::ViewSums> decode_sums(std::string_view text);
// What a peer is asked: its sums of the same keys, given mine. invalid: malformed, or too long.
struct ViewQuestion {
  meta::sqlite::SumRange part;
  meta::etcd::ViewSums sums;
};
std::string encode_question(const ViewQuestion& question);
Result<ViewQuestion> decode_question(std::string_view text);
// Prefixes in which two views differ; empty also when they stand at different versions and cannot be compared.
std::vector<std::string> differing(const meta::etcd::ViewSums& mine, const meta::etcd::ViewSums& theirs);
// Whether this member is to load its view anew, after it was compared with these. `differed_before`: at the last look
// too, so that it is its turn where nobody can say who is wrong.
bool is_to_load(const std::string& self, const meta::etcd::ViewSums& mine,
                const std::map<std::string, meta::etcd::ViewSums>& theirs, bool differed_before);

}  // namespace hansa::node
