// VoterDisks tells frozen disks from slow ones. etcd cannot: in both cases its voters name a leader and answer no write
// for many seconds. So a node whose calls are late asks the voters' nodes, with the peer verb "voter.disk", whether a
// single fsync in etcd's directory still ends. The verb has no arguments and returns {"frozen": BOOLEAN}.
// See docs/design/health.md.
//
// Thread safety: all methods are thread-safe. The disk and the clock must outlive the executors.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/io/peer_network.h"
#include "base/io/scope.h"

namespace hansa::managed_etcd {

inline constexpr char voter_disk_verb[] = "voter.disk";

class VoterDisks {
 public:
  // `directory` is that of the local etcd.
  VoterDisks(io::Disk& disk, io::Clock& clock, std::string self, std::string directory);

  // Handles the verb without waiting for the disk.
  io::Task<Result<io::PeerResponse>> answer();
  // Returns true if no majority of `voters` remains without those whose fsync has run for meta::etcd::frozen_after. A
  // call starts the fsyncs that later calls judge. A node that does not answer may have a working etcd.
  io::Task<bool> prevent_quorum(io::PeerNetwork& peers, std::vector<std::string> voters);

 private:
  class Probe;
  io::Task<void> ask(io::PeerNetwork& peers, std::string voter, std::size_t* missing, io::TaskScope* scope);

  const std::string self_;
  const std::shared_ptr<Probe> probe_;  // Shared with its thread, which may hang.
};

}  // namespace hansa::managed_etcd
