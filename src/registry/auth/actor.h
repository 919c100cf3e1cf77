// The original author of a push or a delete, as paired sites state it to each other (docs/design/sites.md). It has no
// secret, and only the statement of a paired site counts.
//
// Thread safety: the functions are pure, and an ActorJudge may be used on any executor.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "registry/auth/method.h"

namespace hansa::auth {

inline constexpr std::string_view site_prefix = "site/";  // The user name of a site continues with its name.
// Further groups of an actor are omitted, so a right that depends on them counts as lost.
inline constexpr std::size_t max_actor_group_bytes = 4096;

// The values of Actor::method that are no login.
inline constexpr std::string_view by_operator = "command_line";  // The shell of a node, or the registry's own work.
inline constexpr std::string_view by_retention = "retention";
inline constexpr std::string_view by_unknown = "unknown";

struct Actor {
  std::string user = {};
  std::string method = {};               // to_string(Method), a constant above, or empty if only the name is known.
  std::string credential = {};           // See Identity::credential. For a local user's password, its stamp.
  std::string password = {};             // Login::password_fingerprint, for a user of htpasswd or LDAP.
  std::string source = {};               // See source_of(). Empty if it is unknown.
  std::string subject = {};              // See Login::subject.
  std::vector<std::string> groups = {};  // Only if another site cannot look them up.
  std::string site = {};                 // The paired site that brought the change here, or empty.
  bool refills = false;                  // The content was accepted before, so it may fill a place that is empty.
  bool approved = false;                 // An administrator has decided that the change applies without the right.
};

// `address` is that of the client, and tells the admin socket from the network.
Actor actor_of(const Login& login, std::string_view address);

// The stored form is JSON. The form in a header is that in base64url. The decoders return nullopt for anything else.
std::string encode_actor(const Actor& actor);
std::optional<Actor> decode_actor(std::string_view text);
std::string actor_to_header(const Actor& actor);
std::optional<Actor> actor_from_header(std::string_view text);

class ActorJudge {
 public:
  virtual ~ActorJudge() = default;
  // Returns why the login of `actor` could not perform the action on this tag or digest now, or empty text if it could.
  // Fails if that is unknown.
  virtual io::Task<Result<std::string>> objection(Actor actor, Action action, oci::RepositoryName repository,
                                                  std::string reference) = 0;
};

}  // namespace hansa::auth
