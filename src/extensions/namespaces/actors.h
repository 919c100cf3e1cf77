// Decides by this site's users, robots, keys and roles whether the author of a change at a paired site has the right.
#pragma once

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

}  // namespace hansa::namespaces
