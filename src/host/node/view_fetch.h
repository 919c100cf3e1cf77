// ViewFetch downloads a peer's view when this node was offline for so long that etcd has compacted the history it
// needs. This spares etcd a full read of all keys by every returning member.
//
// The members and their addresses come from the stale view. The copy is protected by its page checksums. Before it
// serves any read, the store also compares its `head` with etcd's at the same revision.
//
// A new stateless node uses it too, but finds the members and checks the copy otherwise (bucket/view_seed.h).
//
// Thread safety: use it on the node's executor. All constructor arguments must outlive the object.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/io/disk.h"
#include "base/io/peer_network.h"
#include "base/log.h"
#include "host/node/node.h"
#include "store/meta/sqlite/database.h"

namespace hansa::node {

// A peer that does not tell the size of its view in this time is passed over.
inline constexpr io::Duration view_size_timeout = std::chrono::seconds(2);
// The time to the first byte, during which the peer makes its copy. The size of the view at the given rate is added.
inline constexpr io::Duration view_copy_first_byte_timeout = std::chrono::seconds(30);
inline constexpr std::uint64_t min_view_copy_bytes_per_second = 10 * MiB;
inline constexpr std::string_view fetched_view_name = "view-fetched.db";

class ViewFetch {
 public:
  // `peer_directory` is null if the network resolves node ids by itself. The copy is stored in `directory`.
  ViewFetch(io::Disk& disk, Logger& log, io::PeerNetwork& peers, PeerDirectory* peer_directory, std::string self,
            std::string directory);

  // Returns the path of the copy, which the caller must remove. Fails with ErrorCode::not_found if no peer provides
  // one.
  io::Task<Result<std::string>> fetch(std::unique_ptr<meta::sqlite::ReadTransaction> stale);

  struct Peer {
    io::NodeId id;
    std::string address;
    bool even_if_slow = false;
  };
  struct Request {
    std::vector<Peer> peers;  // They are asked in this order, except that a slow one comes last.
    KeyRing secret = {};      // If it is not empty, the copy must be encrypted with it.
    std::function<void(std::uint64_t bytes, std::uint64_t total)> on_progress = nullptr;
  };
  io::Task<Result<std::string>> fetch_from(Request request);  // Like fetch().

 private:
  Result<std::vector<Peer>> peers_of(std::unique_ptr<meta::sqlite::ReadTransaction> stale) const;
  void make_reachable(const std::vector<Peer>& peers);
  io::Task<Result<void>> copy_from(Peer peer, std::string path, const Request& request);
  io::Task<Result<std::uint64_t>> ask_size(Peer peer);  // Fails with ErrorCode::precondition if it is slow.

  io::Disk& disk_;
  Logger& log_;
  io::PeerNetwork& peers_;
  PeerDirectory* peer_directory_;
  const std::string self_;
  const std::string directory_;
};

}  // namespace hansa::node
