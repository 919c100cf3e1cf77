// StepAccess gives the rights of a request that stands for many pulls, pushes or deletes. It authenticates again as if
// the client had sent each of them, because an access rule may have conditions on the method and the reference.
//
// Thread safety: an object serves one request, whose Call must outlive it.
#pragma once

#include <optional>
#include <string>

#include "host/api/route.h"

namespace hansa::api {

class StepAccess {
 public:
  explicit StepAccess(const Call& call) : call_(call) {}

  // `reference` is the tag or digest of a manifest, the blob of a mount ("POST"), or empty. The result names the caller
  // as the origin of a write. Fails like auth::Authenticator::authenticate().
  io::Task<Result<auth::Access>> operator()(std::string method, std::string reference);

 private:
  const Call& call_;
  std::optional<auth::Access> constant_;  // The last answer, if the policy has no conditions.
  io::BootTime checked_;
};

}  // namespace hansa::api
