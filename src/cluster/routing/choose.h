// Pure functions that choose the member that serves a blob to a client.
//
// The least loaded member is chosen. Among members whose loads differ by less than a few requests, rendezvous hashing
// (highest random weight) of the requested blob decides. In an idle cluster the same bytes therefore always come from
// the same member's page cache.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/peer_network.h"
#include "base/oci/digest.h"

namespace hansa::cluster {

// Smaller blobs and ranges are served locally, because a redirect costs a round trip and often a new connection.
inline constexpr std::uint64_t min_redirect_size = 1024 * 1024;  // bytes
// The same while the link of a member is full, when the wait for a link costs more than a redirect.
inline constexpr std::uint64_t min_redirect_size_when_full = 64 * 1024;  // bytes
// Each bucket of this size is hashed separately, so that the ranges of one large blob spread over the members.
inline constexpr std::uint64_t range_bucket = 16ULL * 1024 * 1024;  // bytes
// Loads count as equal if they differ by less than this many requests of the current size.
inline constexpr std::uint64_t load_slack = 2;

// A blob gets one extra copy for each multiple of this many recent pulls through one node: 9 pulls yield 2 copies.
inline constexpr double pulls_per_extra_copy = 4;

struct Source {
  io::NodeId id;
  std::uint64_t load = 0;  // Bytes that the member still has to send, also to redirected clients that are on their way.
  bool silent = false;     // The peer has answered nothing since a probe began, but a full link may be the cause.
};

// Returns the sources among which choose_source() should choose. A silent peer is omitted if another peer answers,
// because the silent peer may have frozen. If all peers are silent, that says nothing about any of them, and a busy
// node that served everything itself would only become busier.
std::vector<Source> without_silent_peers(std::vector<Source> sources, const io::NodeId& self);

// Returns the key for rendezvous hashing, which consists of the digest and the bucket that contains `offset`.
std::string source_key(const oci::Digest& digest, std::uint64_t offset);

// Returns the index of the source that should serve a request of `bytes` bytes, or nullopt if `sources` is empty.
std::optional<std::size_t> choose_source(std::span<const Source> sources, std::string_view key, std::uint64_t bytes);

// Returns the indexes of those `candidates` that should keep an extra copy of a blob after `pulls` recent pulls: `self`
// first, and then by rendezvous hashing, so that all nodes ask the same members and more pulls only add to them.
std::vector<std::size_t> choose_extra_copies(std::span<const Source> candidates, const io::NodeId& self,
                                             const oci::Digest& digest, double pulls);

}  // namespace hansa::cluster
