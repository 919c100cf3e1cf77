// The requests between paired sites (docs/design/sites.md). A request is a JSON object that is posted to exchange_path,
// and its field "verb" says what it asks for. api/site_routes.cc lists the verbs. Blobs come from blob_path.
//
// Thread safety: Links may be used on any thread, and a Link on any executor. The ports must outlive both.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/http_client.h"
#include "base/mutex.h"
#include "extensions/accounts/accounts.h"
#include "extensions/history/owners.h"
#include "extensions/sites/state/roles.h"
#include "registry/plane/blob_plane.h"

namespace hansa::sites {

inline constexpr const char* exchange_path = "/v2/_hansa/sites/exchange";
inline constexpr const char* blob_path = "/v2/_hansa/sites/blob";
inline constexpr const char* credential_prefix = "Bearer hss_";  // Of the Authorization field.
inline constexpr std::size_t max_request_bytes = 1 * MiB;
inline constexpr std::size_t max_answer_bytes = 32 * MiB;
inline constexpr io::Duration max_silence = std::chrono::seconds(10);  // A request ends after this time without a byte.

struct Damage {             // What the node has noticed of lost data.
  std::uint64_t blobs = 0;  // Blobs found corrupt since the node started, plus blobs known to be missing.
  io::Duration since_scrub{};
};

// The parts of the node that this extension uses. They outlive it.
struct Ports {
  meta::MetadataStore& store;
  catalog::Catalog& catalog;
  registry::BlobPlane& plane;
  accounts::Accounts& accounts;
  history::Service& history;
  io::Clock& clock;
  io::Random& random;
  Logger& log;
  std::function<io::HttpClient&()> http;
  std::function<ComparedSettings()> settings;
  std::function<Damage()> damage;  // It blocks for a short read.
  // Returns true if an on-demand mirror rule without polling is not confined to a fixed path, as with the prefix `**`
  // and no destination.
  std::function<bool()> caches_any_name;

  std::int64_t now_ms() const { return io::unix_ms(clock.wall()); }
};

// Fails with ErrorCode::invalid. Unknown fields are ignored, because the other site may have a later version.
template <class Message>
Result<Message> parse_message(const Json& json) {
  Message message;
  if (auto read = read_fields(json, message, Strictness::complete); !read)
    return make_error(ErrorCode::invalid, Subject::request,
                      "the other site sent an invalid message: " + read.error().message);
  return message;
}

// Sends requests to one site, and verifies its certificate. They fail like io::HttpClient, or with the site's own
// message and ErrorCode::not_found, unavailable or wrong_state. The link must outlive its tasks.
struct Link {
  const Ports* ports = nullptr;
  Member site = {};
  std::string sends = {};  // The Authorization field of this site's requests.
  // The Authorization field of the other site's requests. The two directions use different credentials, so that a
  // received credential cannot be replayed to its sender.
  std::string expects = {};
  io::Duration timeout = max_silence;

  io::Task<Result<Json>> call(const char* verb, Json request = Json::object()) const;
  template <class Answer>
  io::Task<Result<Answer>> ask(const char* verb, Json request) const {
    HANSA_CO_TRY(const Json answer, co_await call(verb, std::move(request)));
    co_return parse_message<Answer>(answer);
  }
  // Opens a blob or the body of a manifest from the byte `offset` on. The caller verifies the digest.
  io::Task<Result<std::shared_ptr<io::ByteSource>>> open(const oci::RepositoryName& repository,
                                                         const oci::Digest& digest, std::uint64_t offset) const;
};

// Both credentials are empty if a key is missing.
Link link_between(const Ports& ports, const Pairing& own, const Member& peer);

// Caches the links of the stored pairing, because their credentials take long to derive. Each call is a short read.
class Links {
 public:
  explicit Links(const Ports& ports) : ports_(ports) {}

  Result<std::vector<Link>> all();
  Result<Link> to(const std::string& site);  // Fails with ErrorCode::wrong_state if that is not another paired site.
  // Returns the name of the site that has this credential, or empty text.
  std::string sender_of(std::string_view authorization);
  // Returns the entry of Group::removed that had this credential.
  std::optional<Member> removed_sender_of(std::string_view authorization);

 private:
  struct Derived {
    std::vector<Link> paired;
    std::vector<Link> removed;
  };
  Result<std::shared_ptr<const Derived>> current();

  const Ports& ports_;
  Mutex mutex_;
  std::string group_ HANSA_GUARDED_BY(mutex_);  // The stored record from which the links were derived.
  std::shared_ptr<const Derived> derived_ HANSA_GUARDED_BY(mutex_);
};

// Returns the URL in its normal form. Fails with ErrorCode::invalid unless it is https or names a loopback address.
Result<std::string> checked_site_url(const std::string& url);

}  // namespace hansa::sites
