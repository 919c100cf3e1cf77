#include "extensions/accounts/setup/account_service.h"

#include <algorithm>
#include <chrono>

#include "base/io/wait.h"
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
  do {
    const cluster::MemberList all = members.members();
    Result<void> done;
    if (!set_ && !all.empty() && std::ranges::all_of(all, publishes_logins)) {
      done = co_await accounts::require_logins(node_.catalog());
    }
    if (done) done = refresh();
    if (!done) log_.debug("failed to follow whether logins are required", {{"error", done.error().message}});
  } while (co_await io::sleep_for(requirement_poll_interval));
}

}  // namespace hansa::server
