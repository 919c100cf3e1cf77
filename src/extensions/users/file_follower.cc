#include "extensions/users/file_follower.h"

#include <chrono>
#include <utility>

#include "base/io/every.h"

namespace hansa::users {

void FileFollower::note(const auth::Htpasswd& file) {
  for (const std::string& name : file.names()) {
    const auto line = file.hashes().find(name);
    if (is_user_name(name)) pending_[name] = line != file.hashes().end() ? line->second : "";
  }
  if (!pending_.empty()) noted_.notify();
}

io::Task<void> FileFollower::run() {
  constexpr io::Duration retry_pause = std::chrono::seconds(2);
  const io::OnFailure on_failure{log_, LogLevel::warn, "failed to apply the htpasswd file to the local users"};
  while (co_await noted_.wait()) {
    PasswordHashes lines = std::exchange(pending_, {});
    if (!on_failure.report(co_await management_.follow_file(lines))) continue;
    pending_.merge(lines);  // A line that was noted meanwhile wins.
    if (!co_await io::sleep_for(retry_pause)) co_return;
    noted_.notify();
  }
}

}  // namespace hansa::users
