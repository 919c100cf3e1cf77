// PeerExchange hands batches to the preferred writer and distributes new entries. It only saves requests and time. A
// peer that fails or answers wrongly leads to reads of the log. Private to this module.
//
// The body of append_verb is the sender's last entry number and a batch. Its response, and the body of entries_verb,
// is a list of consecutive entries that have passed the check of the trim point. The body of position_verb is the
// sender's last entry number and whether it has found the log damaged. Its response is a position and such a list.
//
// Thread safety: set_peers() is thread-safe. Call the other methods on the store's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "store/meta/log/writer.h"

namespace hansa::meta::log {

// Returns the arguments or the result of a message with this body. The peer network signs those but not the body, so
// they contain its SHA-256.
std::string describe_peer_body(std::string_view body);
// Reads the body of a message. `source` may be null. Fails with ErrorCode::corrupt unless it matches `description`.
io::Task<Result<std::string>> read_peer_body(std::shared_ptr<io::ByteSource> source, std::string description);

class PeerExchange {
 public:
  PeerExchange(const StorePorts& ports, const StoreOptions& options, io::TaskScope& scope, Health& health, View& view,
               Reader& reader, Writer& writer)
      : ports_(ports),
        options_(options),
        scope_(scope),
        health_(health),
        view_(view),
        reader_(reader),
        writer_(writer) {}

  std::function<void()> on_suspicion;  // A peer cannot read an entry that this node has applied.

  void set_peers(Peers peers);

  // Returns the peers that should get a batch, in order, before this node writes it itself.
  std::vector<io::NodeId> preferred_writers();
  // Asks a peer to append the batch and applies the entries that it returns. After an error the batch may still be
  // applied, and the peer is not preferred for a while.
  io::Task<Result<void>> forward(io::NodeId peer, io::SharedBytes batch, io::Duration timeout);
  // Sends the entries after `entry` to all peers in the background.
  void announce(std::uint64_t entry);

  // Asks the given or the current peers for their positions, applies the entries that they return, and makes the reader
  // expect the rest. Returns how many have answered. Reports damage if one of them has another history.
  io::Task<Result<std::size_t>> compare_positions(std::shared_ptr<const Peers> group = nullptr);

  // Serves a request and returns the body of the response.
  io::Task<Result<std::string>> serve(std::string verb, std::string body);

 private:
  std::shared_ptr<const Peers> peers();
  io::Task<Result<std::string>> call(std::shared_ptr<const Peers> group, io::NodeId peer, std::string_view verb,
                                     std::string body);
  io::Task<Result<void>> compare_position(std::shared_ptr<const Peers> group, io::NodeId peer, std::size_t& answers);
  Result<std::string> serve_position(std::string_view body);
  io::Task<void> send_entries(io::NodeId peer);
  std::string encode_entries_after(std::uint64_t entry) const;
  io::Task<Result<void>> receive_entries(std::string body);

  const StorePorts& ports_;
  const StoreOptions& options_;
  io::TaskScope& scope_;
  Health& health_;
  View& view_;
  Reader& reader_;
  Writer& writer_;
  Mutex mutex_;
  std::shared_ptr<const Peers> peers_ HANSA_GUARDED_BY(mutex_);
  // The peers for which send_entries() runs, each with the entry after which it has not sent yet, if any.
  std::map<io::NodeId, std::optional<std::uint64_t>> sending_;
};

}  // namespace hansa::meta::log
