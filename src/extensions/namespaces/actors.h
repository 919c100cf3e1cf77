// Decides by this site's users, robots, keys and roles whether the author of a change at a paired site has the right.
#pragma once

#include <functional>

#include "extensions/namespaces/caller.h"
#include "registry/auth/actor.h"

namespace hansa::namespaces {

class Actors final : public auth::ActorJudge {
 public:
  explicit Actors(const Ports& ports) : ports_(ports) {}  // `ports` must outlive it.

  io::Task<Result<std::string>> objection(auth::Actor actor, auth::Action action, oci::RepositoryName repository,
                                          std::string reference) override;

 private:
  const Ports& ports_;
};

// A service of a later extension, which adds its checks of logins to the settings by which actors are judged.
struct LaterLoginChecks {
  std::function<void(auth::AuthSettings&)> add_to;
};

}  // namespace hansa::namespaces
