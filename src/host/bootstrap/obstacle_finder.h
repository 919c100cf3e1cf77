// ObstacleFinder finds out why a member cannot use its managed etcd, if the reason needs an operator: a wrong clock,
// voters with outdated data, or voters that have moved. It asks the other members directly, and so works while the node
// starts and without a quorum. It owns the two parts that ask them.
//
// Thread safety: run the tasks on one event loop. The other methods are thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cluster/managed_etcd/supervisor.h"
#include "host/bootstrap/member_certificate.h"

namespace hansa::bootstrap {

class ObstacleFinder {
 public:
  // Receives sentences that name the obstacle and what to do, or empty text. It is called on an event loop.
  using Listener = std::function<void(std::string)>;
  struct Ports {
    ClusterEnvironment environment;
    const config::Config& config;
    const managed_etcd::ManagedEtcd& etcd;
    meta::etcd::ChannelFactory channels;
    const std::atomic<node::Node*>& node;  // Null until the node has started.
    Listener while_starting;
  };
  // Reads the members from the view. Blocks.
  // REQUIRES: the data directory is locked, and the node has not opened its view.
  static Result<std::unique_ptr<ObstacleFinder>> open(Ports ports, const std::string& cluster, peer::PeerOptions peers);
  // Registers the peer verbs. Call it before any task runs. `peers` must outlive the tasks.
  void serve(peer::HttpPeers& peers);

  managed_etcd::VoterSurvey& survey() { return *survey_; }
  MemberCertificate& certificate() { return *certificate_; }
  Result<managed_etcd::LocalIdentity> read_local_identity() const;  // Blocks.

  // Waits for as long as MemberCertificate::wrong_clock() names a clock.
  io::Task<Result<void>> await_right_clock();
  // Looks for an obstacle whenever etcd is unreachable or the node is not ready, until the task is cancelled. With
  // `may_have_moved`, a missing quorum is otherwise attributed to new addresses.
  io::Task<void> run(bool may_have_moved);
  std::string obstacle() const;  // Returns the latest one, or empty text.
  // Return the state of the supervisor. The summary for the status includes the latest obstacle.
  node::VoterSummary voter_summary() const;
  node::OwnVoter own_voter() const;

 private:
  ObstacleFinder(Ports ports, const std::string& node);
  std::vector<managed_etcd::KnownMember> known_members() const;
  io::Task<bool> has_leader(std::string url);
  io::Task<std::string> find(bool may_have_moved);
  void report(std::string text);

  const Ports ports_;
  const managed_etcd::EtcdSettings settings_;
  std::vector<managed_etcd::KnownMember> members_at_start_;
  peer::HttpPeers* peers_ = nullptr;
  std::unique_ptr<managed_etcd::VoterSurvey> survey_;
  std::unique_ptr<MemberCertificate> certificate_;
  mutable Mutex mutex_;
  std::string obstacle_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::bootstrap
