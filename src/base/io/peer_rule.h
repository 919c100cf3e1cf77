// What a node knows about one peer, and the pure rule that decides from it whether to use the peer. The rule only
// orders choices, so safety never depends on it. See docs/design/health.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "base/io/clock.h"

namespace hansa::io {

// A respect in which a member can be slow.
enum class Resource : std::uint8_t { disk_sync, disk_read, cpu, link, bucket };

// The time that one probe of each resource usually takes. A resource that is not measured is absent.
using Latencies = std::map<Resource, Duration>;

// What the calls of this node to a peer have shown.
enum class PeerState : std::uint8_t {
  up,
  late,  // The latest ones have failed, or have not been answered in time.
  down,  // That has gone on for seconds, or the peer has never answered.
};

// What a peer is chosen for.
enum class PeerWork : std::uint8_t {
  any,       // All work that has no entry of its own.
  replicas,  // Storing a replica of a push.
  chains,    // Tracking a distribution chain.
  commits,   // Appending to the commit log.
  requests,  // Answering the requests that a cache node forwards.
};

enum class PeerUse : std::uint8_t { freely, last, never };

// A reason to avoid a peer.
enum class PeerCause : std::uint8_t {
  down,
  late,
  // The peer reports these about itself.
  unready,
  slow,
  cannot_store,
  // These are the causes of a penalty.
  late_replica,
  slow_relay,
  failed_tracker,
  wrong_bytes,
  failed_writer,
};

struct PeerCauseKind {
  PeerCause cause;
  std::string_view name;  // In the peer protocol and the status.
  PeerWork work;          // The work for which the peer is avoided.
  PeerUse use;
  std::string_view reason;  // A sentence about the peer.
};
std::span<const PeerCauseKind> peer_cause_kinds();
const PeerCauseKind& kind_of(PeerCause cause);
std::string_view to_string(PeerWork work);

// Follows work that the peer has done badly. A further cause joins the others, and they all end together.
struct PeerPenalty {
  std::set<PeerCause> causes = {};
  MonotonicTime until = {};
};

struct PeerRecord {
  std::optional<PeerState> state = std::nullopt;  // Empty until a ping or a forwarded request has ended.
  PeerPenalty penalty = {};

  // A member reports the other fields about itself. They are empty while it is down.
  bool unready = false;       // A fault that a ready member does not have has made it unready.
  bool cannot_store = false;  // It cannot keep a replica.
  Latencies latencies = {};
  // The resources in which it has been much slower than the other members for some time, each with their latency.
  Latencies slow = {};

  Duration sync_time() const {
    return latencies.contains(Resource::disk_sync) ? latencies.at(Resource::disk_sync) : Duration();
  }
  bool is_slow() const { return !slow.empty(); }
  // Returns true if a late answer is more likely due to load than to a fault.
  bool is_working() const { return state == PeerState::up && !unready; }
  // Returns true if it should get only the work that no other peer can do. No penalty has that effect.
  bool is_avoided() const;
};

struct PeerVerdict {
  PeerUse use = PeerUse::freely;
  std::vector<PeerCause> causes = {};  // All that hold, also those that concern other work.
};
// Decides whether to use the peer for `work`.
PeerVerdict judge_peer(const PeerRecord& record, PeerWork work, MonotonicTime now);

}  // namespace hansa::io
