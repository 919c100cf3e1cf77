// ViewFetch downloads a peer's view when this node was offline for so long that etcd has compacted the history it
// needs. This spares etcd a full read of all keys by every returning member.
//
// The members and their addresses come from the stale view. The copy is protected by its page checksums. Before it
// serves any read, the store also compares its `head` with etcd's at the same revision.
//
// Thread safety: use it on the node's executor. All constructor arguments must outlive the object.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/io/disk.h"
#include "base/io/peer_network.h"
#include "base/log.h"
#include "host/node/node.h"
#include "store/meta/sqlite/database.h"

namespace hansa::node {

// The time to the first byte, during which the peer makes its copy.
inline constexpr io::Duration view_copy_first_byte_timeout = std::chrono::seconds(30);
inline constexpr io::Duration view_copy_stall_timeout = std::chrono::seconds(10);  // The longest pause between bytes.
inline constexpr std::string_view fetched_view_name = "view-fetched.db";

class ViewFetch {
 public:
  // `peer_directory` is null if the network resolves node ids by itself. The copy is stored in `directory`.
  ViewFetch(io::Disk& disk, Logger& log, io::PeerNetwork& peers, PeerDirectory* peer_directory, std::string self,
            std::string directory);

  // Returns the path of the copy, which the caller must remove. Fails with ErrorCode::not_found if no peer provides
  // one.
  io::Task<Result<std::string>> fetch(std::unique_ptr<meta::sqlite::ReadTransaction> stale);

 private:
  struct Peer {
    io::NodeId id;
    std::string address;
  };
  Result<std::vector<Peer>> peers_of(std::unique_ptr<meta::sqlite::ReadTransaction> stale) const;
  void make_reachable(const std::vector<Peer>& peers);
  io::Task<Result<void>> copy_from(io::NodeId peer, std::string path);

  io::Disk& disk_;
  Logger& log_;
  io::PeerNetwork& peers_;
  PeerDirectory* peer_directory_;
  const std::string self_;
  const std::string directory_;
};

}  // namespace hansa::node
