#include "host/api/admin/step_access.h"

#include <utility>

#include "host/api/api.h"

namespace hansa::api {
namespace {

constexpr io::Duration max_age_of_step_rights = std::chrono::seconds(1);

auth::Access with_origin_of(const Call& call, auth::Access who, std::string method) {
  const auth::Credentials& credentials = call.credentials;
  who.set_client(credentials.client);
  who.options.barrier.reset();
  who.options.origin = {
      .address = credentials.address, .method = std::move(method), .user_agent = credentials.user_agent};
  return who;
}

}  // namespace

io::Task<Result<auth::Access>> StepAccess::operator()(std::string method, std::string reference) {
  if (constant_ && call_.services.clock.boot() - checked_ < max_age_of_step_rights)
    co_return with_origin_of(call_, *constant_, std::move(method));
  bool conditional = false;
  auth::Credentials credentials = call_.credentials;
  credentials.facts = [&] {
    conditional = true;
    auth::RequestFacts facts = call_.credentials.facts();
    facts.method = method;
    facts.references = {method == "POST" ? "" : reference};
    facts.mounted_digest = method == "POST" ? reference : "";
    return facts;
  };
  HANSA_CO_TRY(auth::Admission caller, co_await call_.services.authenticator.authenticate(credentials));
  constant_ = conditional ? std::nullopt : std::optional(caller.access);
  checked_ = call_.services.clock.boot();
  co_return with_origin_of(call_, std::move(caller.access), std::move(method));
}

}  // namespace hansa::api
