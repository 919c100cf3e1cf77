// The messages between cache nodes and store nodes (docs/design/cache-nodes.md). They travel over the client listeners.
//
// Every request of a cache node has its credential in cache_header, and the response has a verdict on it in the same
// field. With client_header, the request is that of a client and goes to the API. Otherwise it is one of these:
//
//   GET heartbeat_path   With report_header, returns a SiteView. Without, it only tests the connection.
//   GET blob_path        With grant_header, returns the blob from the query parameter `offset` on.
//   HEAD blob_path       Tests the grant, and says in api::distribution::blob_header whether the blob is stored.
//   POST check_path      Says that the bytes for the grant were wrong. It repeats the sender_header of their response.
//
// Cache nodes send each other GET blob_path with grant_header and a ChainCall in chain_header. The response has a
// chain::Reply in the same field, and the bytes if that has a size. They test each other with GET peer_probe_path,
// whose response has the fingerprint() of the answering node's site and URL in node_header.
//
// All functions are pure. Decoders fail with ErrorCode::invalid, and ignore fields that they do not know.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/client_certificate.h"
#include "base/io/clock.h"
#include "base/io/peer_records.h"
#include "base/oci/digest.h"
#include "base/oci/name.h"
#include "base/result.h"
#include "store/blob/chain/messages.h"

namespace hansa::cache {

inline constexpr std::string_view cache_header = "Hansa-Cache";
inline constexpr std::string_view credential_accepted = "accepted";
inline constexpr std::string_view credential_refused = "refused";
inline constexpr std::string_view client_header = "Hansa-Client";
inline constexpr std::string_view report_header = "Hansa-Report";
inline constexpr std::string_view grant_header = "Hansa-Grant";
inline constexpr std::string_view chain_header = "Hansa-Chain";
inline constexpr std::string_view node_header = "Hansa-Cache-Node";
inline constexpr std::string_view sender_header = "Hansa-Sender";  // The id of a store node.
inline constexpr std::string_view heartbeat_path = "/v2/_hansa/cache/heartbeat";
inline constexpr std::string_view blob_path = "/v2/_hansa/cache/blob";
inline constexpr std::string_view check_path = "/v2/_hansa/cache/check";
inline constexpr std::string_view peer_probe_path = "/v2/_hansa/cache/probe";

inline constexpr io::Duration heartbeat_interval = std::chrono::seconds(2);
inline constexpr std::size_t max_site_nodes = 256;
// A report has at most this many problems. The decoder drops further ones, and cuts longer texts.
inline constexpr std::size_t max_reported_problems = 4;
inline constexpr std::size_t max_reported_problem_bytes = 700;

// Returns how long a grant for a blob of `size` bytes lasts. A download that breaks off resumes with the same grant,
// so each MiB adds a second.
constexpr io::Duration grant_lifetime(std::uint64_t size) {
  constexpr std::uint64_t max_added_seconds = 24 * 60 * 60;
  return std::chrono::minutes(5) + std::chrono::seconds(std::min<std::uint64_t>(size / MiB, max_added_seconds));
}

// What a cache node knows about the connection of its client.
struct Client {
  std::string address;      // The IP address.
  std::string host;         // The Host field of the request. May be empty.
  std::string tls_version;  // "1.2", "1.3" or empty.
  bool secure = false;      // The client uses TLS to the cache node, or to a proxy before it.
  std::optional<ClientCertificate> certificate = std::nullopt;
  std::string authority = {};  // The authority_fingerprint() of the file that verified `certificate`.
  bool uses_node_url = false;  // `host` is that of the cache node's own URL, so it is not forged.
  bool proxied = false;        // Something suggests a proxy between the client and the cache node.
};
std::string encode(const Client& client);  // Returns the value of client_header.
Result<Client> decode_client(std::string_view field);
// Returns a hash of the content of http.tls.cacert.
std::string authority_fingerprint(std::string_view content);

// Says that a store node has admitted a client to a blob. With it, the cache nodes of one site can fetch that blob.
struct Grant {
  std::string site;
  oci::RepositoryName repository;
  oci::Digest digest;
  std::uint64_t size = 0;
  std::string registry = {};  // These two are the client's auth::MirrorHints.
  std::string via = {};
  std::uint64_t expires = 0;  // In seconds since 1970.
};
// Returns the value of grant_header. `secret` is known only to the store nodes.
std::string sign_grant(const Grant& grant, std::string_view secret);
// Does not verify the grant.
Result<Grant> decode_grant(std::string_view field);
// Fails with ErrorCode::denied if the grant is forged, has expired or belongs to another site.
Result<Grant> verify_grant(std::string_view field, std::string_view secret, std::string_view site, io::WallTime now);

// A request to another node of a distribution chain. The grant names the blob.
struct ChainCall {
  std::string from;  // The URL of the calling node.
  chain::Request request = {};
};
// These two return the value of chain_header.
std::string encode(const ChainCall& call);
std::string encode(const chain::Reply& reply);
Result<ChainCall> decode_chain_call(std::string_view field);
Result<chain::Reply> decode_chain_reply(std::string_view field);

// What a cache node says about itself. Sizes are in bytes, and counts are totals since it started.
struct Report {
  std::string url;  // Identifies the node within its site.
  std::string version;
  std::uint64_t cache_bytes = 0;
  std::uint64_t cache_limit = 0;
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;
  std::uint64_t store_bytes = 0;  // Of blobs that came from store nodes.
  std::uint64_t peer_bytes = 0;   // Of blobs that came from other cache nodes.
  // The size of the latest blob that the node has forwarded without storing it, because its cache is too small. 0 if
  // there was none within an hour.
  std::uint64_t unstored_size = 0;
  std::map<std::string, std::string> problems = {};  // The text of each problem (base/io/problems.h), by its name.
  std::string process_id = {};                       // Random. It distinguishes the processes that report one URL.
  io::Avoidances avoided = {};                       // At most io::max_reported_avoidances peers.
  bool leaving = false;
  std::string known_nodes = {};  // The fingerprint() of the last list of nodes that it has received.
  std::string site = {};         // The store node sets these two from the credential.
  std::string credential_id = {};
  // The roster sets it for a node that has left without announcing it. Only `url` and `site` are then set.
  std::uint64_t silent_seconds = 0;
};
std::string encode(const Report& report);  // Returns the value of report_header.
Result<Report> decode_report(std::string_view field);
// Returns a JSON array for the cluster status.
std::string reports_json(const std::vector<Report>& reports);
Result<std::vector<Report>> decode_reports(std::string_view json);

// The response to a heartbeat.
struct SiteView {
  std::string site;
  std::vector<std::string> nodes;  // The URLs of the site's cache nodes.
  bool complete = false;           // Every live node has had the time to report, so one that is not listed is gone.
  std::vector<std::string> stores = {};  // The URLs of the live store nodes.
  // `nodes` is omitted, because it matches Report::known_nodes. A large site's lists would fill a thin link.
  bool unchanged = false;
  bool url_taken = false;  // The previous report with this URL came from another process.
};
std::string fingerprint(const std::vector<std::string>& nodes);
std::string encode(const SiteView& view);  // Returns JSON.
Result<SiteView> decode_site_view(std::string_view json);

}  // namespace hansa::cache
