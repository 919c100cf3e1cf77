#include "extensions/accounts/setup/account_service.h"

#include <algorithm>
#include <chrono>

#include "catalog/jobs/runner.h"
#include "extensions/accounts/login_requirement.h"
#include "host/server/shared_rules.h"

namespace hansa::server {
namespace {

constexpr io::Duration requirement_poll_interval = std::chrono::seconds(1);

bool publishes_logins(const cluster::MemberState& member) {
  const auto methods = member.record.settings.find(login_methods_rule);
  return methods != member.record.settings.end() && methods->second != no_login_methods;
}

}  // namespace

Result<void> LoginRequirement::refresh() {
  HANSA_TRY(const bool required, accounts::are_logins_required(node_.catalog()));
  set_ = required;
  return {};
}

io::Task<void> LoginRequirement::run(const cluster::Membership& members) {
  const auto round = [this, &members](jobs::Round&) -> io::Task<Result<void>> {
    const cluster::MemberList all = members.members();
    if (!set_ && !all.empty() && std::ranges::all_of(all, publishes_logins)) {
      HANSA_CO_RETURN_IF_ERROR(co_await accounts::require_logins(node_.catalog()));
    }
    co_return refresh();
  };
  return jobs::run(node_.catalog(), log_,
                   {.job = jobs::named("require-logins"),
                    .period = requirement_poll_interval,
                    .first = jobs::at_once,
                    .failure = "failed to follow whether logins are required",
                    .level = LogLevel::debug},
                   round);
}

}  // namespace hansa::server
