#include "extensions/users/file_follower.h"

#include <chrono>
#include <utility>

#include "base/io/every.h"
#include "base/io/wait.h"

namespace hansa::users {

void FileFollower::note(const auth::Htpasswd& file) {
  for (const std::string& name : file.names()) {
    const auto line = file.hashes().find(name);
    if (is_user_name(name)) pending_[name] = line != file.hashes().end() ? line->second : "";
  }
  if (!pending_.empty()) noted_.notify();
}

io::Task<Result<void>> FileFollower::apply_pending() {
  if (pending_.empty()) co_return {};
  PasswordHashes lines = std::exchange(pending_, {});
  auto applied = co_await management_.follow_file(lines);
  if (!applied) pending_.merge(lines);  // A line that was noted meanwhile wins.
  co_return applied;
}

io::Task<void> FileFollower::flush() {
  constexpr io::Duration flush_limit = std::chrono::seconds(2);  // A node must start and stop during an outage too.
  const auto applied = co_await io::with_deadline(flush_limit, apply_pending());
  if (applied) co_return;
  log_.warn("failed to apply the htpasswd file to the local users; keep locked lines until their users are disabled",
            {{"error", applied.error().message}});
}

io::Task<void> FileFollower::run() {
  constexpr io::Duration retry_pause = std::chrono::seconds(2);
  const io::OnFailure on_failure{log_, LogLevel::warn, "failed to apply the htpasswd file to the local users"};
  while (co_await noted_.wait()) {
    if (!on_failure.report(co_await apply_pending())) continue;
    if (!co_await io::sleep_for(retry_pause)) co_return;
    noted_.notify();
  }
}

}  // namespace hansa::users
