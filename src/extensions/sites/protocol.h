// The messages between paired sites (docs/design/sites.md). A request is a JSON object that is posted to exchange_path.
// Its field "verb" is "state", "entries", "hashes", "join" or "probe". The first three need "site" and "password".
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/io/http_client.h"
#include "base/log.h"
#include "extensions/sites/index.h"
#include "extensions/sites/pairing/pairing.h"

namespace hansa::sites {

inline constexpr const char* sites_path = "/v2/_hansa/sites";
inline constexpr const char* exchange_path = "/v2/_hansa/sites/exchange";
inline constexpr std::size_t max_message_bytes = 1 * MiB;
inline constexpr std::size_t max_page_entries = 240;
inline constexpr std::size_t max_page_bytes = 128 * KiB;  // The last entry may exceed it.
inline constexpr io::Duration max_exchange_time = std::chrono::seconds(10);

using Files = std::map<std::string, std::string>;  // Fingerprints of the settings that decide access, by their keys.

// The parts of the node that this extension uses. They outlive it.
struct Ports {
  meta::MetadataStore& store;
  catalog::Catalog& catalog;
  io::Clock& clock;
  io::Random& random;
  Logger& log;
  std::function<io::HttpClient&()> http;
  std::function<Files()> files;
  std::function<bool(const std::string& name)> may_be_external_user;  // Of any source but the local users.
};

// The answer to "state". The request has the sender's "group" (a fingerprint) and "total".
struct SiteState {
  std::optional<Group> group;               // Absent if it has the same fingerprint.
  std::optional<std::array<Sums, 2>> sums;  // By Aspect. Absent if the totals are equal.
  KeyHashes revoked;
  Files files;
  bool restored = false;
  bool settled = false;  // It has had a complete copy, and has drawn the consequences of all revocations.
  std::string problem;   // Why it fails to follow the site that asks.
};

// The answer to "entries". The request has either "keys" or a "query".
struct EntryPage {
  std::string term;
  bool is_primary = false;
  std::vector<Json> entries;
  bool more = false;
};

void for_fields(Is<SiteState> auto& state, auto field) {
  field.sparse("group", state.group);
  field.sparse("sums", state.sums);
  field("revoked", state.revoked);
  field("files", state.files);
  field("restored", state.restored);
  field.required("settled", state.settled);
  field("problem", state.problem);
}

void for_fields(Is<EntryPage> auto& page, auto field) {
  field.required("term", page.term);
  field("primary", page.is_primary);
  field.required("entries", page.entries);
  field("more", page.more);
}

void for_fields(Is<Query> auto& query, auto field) {
  field("aspect", query.aspect);
  field("after", query.after);
  field("buckets", query.buckets);
  field("known", query.known);
}

// Returns the URL in its normal form. Fails with ErrorCode::invalid unless it is https or names a loopback address.
Result<std::string> checked_site_url(const std::string& url);

// Sends one request, and verifies the certificate. Fails like checked_site_url() and io::HttpClient, and with
// ErrorCode::wrong_state and the site's own message if it refuses. The code is too_many if the site runs, but
// cannot answer now.
io::Task<Result<Json>> post_to_site(io::HttpClient& http, Member site, Json request);

// Fails with ErrorCode::invalid.
template <class Message>
Result<Message> parse_message(const Json& json) {
  Message message;
  if (auto read = read_fields(json, message, Strictness::typed); !read)
    return make_error(ErrorCode::invalid, Subject::request,
                      "the message of the site is unusable: " + read.error().message);
  return message;
}

// Like parse_message(), and also checks the aspect and the buckets.
Result<Query> parse_query(const Json& json);

}  // namespace hansa::sites
