// Login sessions of browsers. The store holds only a hash of each session's secret, which is also its public id.
//
// Every method may also fail with the errors of catalog::Catalog, such as unavailable.
//
// Thread safety: all methods may be called concurrently. The constructor's arguments must outlive the object.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/random.h"
#include "extensions/accounts/listing.h"
#include "extensions/accounts/records.h"
#include "registry/record_reader.h"

namespace hansa::accounts {

inline constexpr std::chrono::seconds session_lifetime = std::chrono::hours(2);  // As in zot. Use does not extend it.
inline constexpr std::size_t max_sessions_per_user = 32;                         // A further login ends the oldest one.
// A login fails with too_many if it would displace a session younger than this. That limits the commits that one user
// can cause by logging in.
inline constexpr io::Duration min_session_age = std::chrono::minutes(1);

// A user whose identity has just been proven.
struct Login {
  std::string user;
  std::vector<std::string> groups = {};   // Those that the origin reports, without accessControl.groups.
  std::string origin = {};                // See records.h.
  std::string password_fingerprint = {};  // See SessionRecord, also for the fields below.
  std::string user_agent = {};
  std::string address = {};
  std::string subject = {};  // If set, it must be the Binding::subject of the name.
  std::string provider_session = {};
};

// Returns the id of the session with this secret, or an empty string if `secret` does not have the form of one.
std::string session_id_of(std::string_view secret);

class Sessions {
 public:
  Sessions(catalog::Catalog& catalog, registry::RecordReader& reader, io::Random& random)
      : catalog_(catalog), reader_(reader), random_(random) {}

  // Starts a session and returns its secret. The login's groups replace those of the user's other sessions and keys of
  // the same origin. Fails with too_many if a limit is reached, and with too_large if there are too many groups. Fails
  // with unauthenticated if the name's binding or the local user has changed during the login.
  io::Task<Result<std::string>> start(Login login);
  // Looks up a session for a request from `client`. Fails like RecordReader.
  io::Task<Result<Credential<SessionRecord>>> find(std::string id, std::string client);
  // Returns the sessions that have not expired.
  io::Task<Result<Page<SessionRecord>>> list(ListQuery query);

  // Ends a session and returns it. Fails with not_found if it does not exist, or if `user` is neither empty nor its
  // owner.
  io::Task<Result<std::vector<SessionRecord>>> revoke(std::string id, std::string user);
  // Ends all sessions of a user and returns them.
  io::Task<Result<std::vector<SessionRecord>>> revoke_all(std::string user);
  // Ends the sessions of an identity provider that have the subject and the provider's session, and returns them. One
  // of the two may be empty, and then matches all.
  io::Task<Result<std::vector<SessionRecord>>> revoke_by_provider(std::string origin, std::string subject,
                                                                  std::string provider_session);

 private:
  catalog::Catalog& catalog_;
  registry::RecordReader& reader_;
  io::Random& random_;
};

}  // namespace hansa::accounts
