// The join protocol, by which a new node obtains what it needs to become a member. The request and the response are
// JSON of at most max_join_message bytes each, sent over the only unauthenticated peer route. The new node verifies the
// member's CA against the fingerprint in its token, and the member verifies the token.
//
// Any member can respond, because each has the CA key. The new node sends only its public key. The response contains
// the cluster secret and the CA key, so it must be sent over TLS.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/key_ring.h"
#include "base/result.h"
#include "net/pki/authority.h"
#include "net/pki/cluster_directory.h"

namespace hansa::cluster {

inline constexpr std::size_t max_join_message = 64 * 1024;  // In bytes.

struct JoinRequest {
  std::string token;
  std::string node;                // The node id.
  std::string public_key;          // PEM
  std::vector<std::string> hosts;  // The host names and addresses for its certificate.
  std::string peer;                // The "host:port" of its peer listener.
  std::string url;                 // The URL at which clients reach it.
  std::string etcd_host;           // The host of its etcd, should it become a voter.
  std::uint16_t etcd_peer_port = 0;
  bool returning = false;  // It has the blobs of a member, so only a cluster that knows it may admit it.
};
std::string encode(const JoinRequest& request);
// Fails with invalid(request) if the text is too long, or a field is missing or has the wrong type.
Result<JoinRequest> decode_join_request(std::string_view text);

struct JoinResponse {
  pki::ClusterDirectory directory;
  pki::CertificateAuthority authority;
  std::string certificate;       // The new node's certificate chain.
  std::uint64_t etcd_quota = 0;  // In bytes. It must be the same on all voters.
};
std::string encode(const JoinResponse& answer);
// Fails like decode_join_request().
Result<JoinResponse> decode_join_response(std::string_view text);

// The state of the member that handles a join request.
struct JoinContext {
  pki::ClusterDirectory directory;
  pki::CertificateAuthority authority;
  std::uint64_t generation = 0;  // The generation of currently valid tokens.
  std::uint64_t etcd_quota = 0;
  io::WallTime now;
  KeyRing discovery_secret = {};                  // If set, tokens that were made with it are valid too (discovery.h).
  std::optional<bool> knows_node = std::nullopt;  // Whether the node is or was a member. Unset if the view is unusable.
};
// Checks the token and issues a certificate, without I/O. Fails with denied if the token is rejected, and with invalid
// if the node id, a host name or the key is unusable. A returning node gets denied if it is unknown, and unavailable
// if that cannot be decided yet.
Result<JoinResponse> handle_join(const JoinContext& terms, const JoinRequest& request);

// Writes the cluster directory of a node that has joined. `key` is the private key for the request's public key.
// cluster.json is written last, so its presence implies that all files are there. Fails with conflict if the node
// already belongs to another cluster.
Result<void> save_join_response(io::Disk& disk, const std::string& root, const JoinResponse& answer,
                                const std::string& key);

}  // namespace hansa::cluster
