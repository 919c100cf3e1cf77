// VoterSurvey lets the members compare their data while etcd has no quorum, and so cannot answer the stale-data check
// (stale_data_check.h). It matters when all machines were restored from copies of different ages. See
// docs/design/membership.md.
//
// A member calls each voter's node with one peer verb, which is served from the moment that the peer listener is open:
//
//   voter.survey    {seen, wants_log} -> {seen, may_vote, term, entry}
//
// `seen` has the records that the sender's view has about the recipient. A recipient that they prove to be an old copy
// stops its etcd for good before it answers or goes on (H3). A member calls before it starts etcd, so two voters that
// can reach each other have compared their data before they can elect a leader.
//
// Thread safety: answer() may run on any event loop, and the other methods on one at a time.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/io/peer_network.h"
#include "base/log.h"
#include "base/mutex.h"
#include "cluster/managed_etcd/process.h"
#include "cluster/managed_etcd/raft_log.h"
#include "cluster/managed_etcd/stale_data_check.h"

namespace hansa::managed_etcd {

inline constexpr char voter_survey_verb[] = "voter.survey";

struct SeenRecords {  // The stored values of node/<id> and watermark/<id> in one view. They are empty if absent.
  std::string node;
  meta::Revision node_mod = 0;
  std::string watermark;
};

struct KnownMember {  // A member as this node's view has it.
  std::string id;
  std::string name;
  std::string address;  // Its peer address.
  bool is_voter = false;
  SeenRecords seen = {};
};
// Returns the members that have not left. `endpoints` are the last known client URLs of the voters.
Result<std::vector<KnownMember>> read_known_members(meta::Snapshot& view, const std::vector<std::string>& endpoints);

struct SurveyedVoter {
  std::string name;
  bool answers = false;
  bool may_vote = false;  // False if its etcd data is missing, foreign or outdated.
  RaftPosition log = {};  // All zero if it has no data from which a cluster can be recovered.
};
// Says why `voters` have no quorum, and which command helps on which member. Returns empty text if the reason is not
// that some of them may not vote.
std::string explain_missing_quorum(const std::vector<SurveyedVoter>& voters);

class VoterSurvey {
 public:
  struct Ports {
    io::Disk& disk;
    io::Clock& clock;
    Logger& log;
    std::function<io::Task<Result<io::PeerResponse>>(KnownMember to, io::PeerRequest request)> call;
    std::function<std::vector<KnownMember>()> members;  // May block.
    std::function<Result<LocalIdentity>()> identity;    // Reads disk.json, which changes while the node runs. Blocks.
    std::function<io::Task<bool>()> has_leader;         // Returns whether the local etcd is part of a quorum.
  };
  // `cluster` is the nonce of the cluster.
  VoterSurvey(Ports ports, EtcdSettings settings, std::string cluster)
      : ports_(std::move(ports)), settings_(std::move(settings)), cluster_(std::move(cluster)) {}

  io::Task<Result<io::PeerResponse>> answer(io::NodeId from, io::PeerRequest request);
  // Compares the data with each voter that answers. With `wants_log`, the result has the ends of their logs.
  io::Task<std::vector<SurveyedVoter>> compare(bool wants_log = false);
  // Compares the data, and returns explain_missing_quorum().
  io::Task<std::string> explain();

 private:
  io::Task<void> ask(KnownMember voter, bool wants_log, SurveyedVoter* result);
  io::Task<Result<void>> retire_if_outdated(KnownMember witness, SeenRecords seen);
  Result<SurveyedVoter> describe_own_data(bool wants_log);

  const Ports ports_;
  const EtcdSettings settings_;
  const std::string cluster_;
  Mutex mutex_;
  RaftPosition log_ HANSA_GUARDED_BY(mutex_);
  std::optional<io::MonotonicTime> log_read_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::managed_etcd
