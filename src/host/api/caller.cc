#include "host/api/caller.h"

#include <utility>

#include "host/api/api.h"

namespace hansa::api {

io::Task<Result<void>> renew_caller(Call& call) {
  HANSA_CO_TRY(auth::Admission now, co_await call.services.authenticator.authenticate(call.credentials));
  const auth::Privileges& before = call.caller.privileges;
  if ((before.admin && !now.privileges.admin) || (before.account && !now.privileges.account)) {
    co_return make_error(ErrorCode::denied, Subject::request, "your rights ended during this request; log in again");
  }
  call.access = now.access;
  call.caller = std::move(now);
  co_return {};
}

}  // namespace hansa::api
