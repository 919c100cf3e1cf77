#include "extensions/users/file_follower.h"

#include <chrono>
#include <utility>

#include "base/io/wait.h"
#include "catalog/jobs/runner.h"
#include "extensions/users/password_file.h"
#include "net/pki/files.h"

namespace hansa::users {

Result<void> FileFollower::load(const std::string& directory) {
  constexpr std::size_t max_file_bytes = 256 * MiB;
  path_ = directory + "/.htpasswd-pending";
  const auto text = pki::read_file(disk_, path_, max_file_bytes);
  if (!text) return text.error().code == ErrorCode::not_found ? Result<void>() : text.error();
  const MutexLock lock(mutex_);
  for (const FileLine& line : lines_of_file(*text)) pending_.emplace(line.name, line.hash);
  return {};
}

void FileFollower::note(const auth::Htpasswd& file) {
  for (const std::string& name : file.names()) {
    const auto line = file.hashes().find(name);
    const MutexLock lock(mutex_);
    if (is_user_name(name)) pending_[name] = line != file.hashes().end() ? line->second : "";
  }
  if (const auto saved = save(); !saved) {
    log_.warn("failed to save the pending htpasswd lines; keep locked lines until their local users are disabled",
              {{"path", path_}, {"error", saved.error().message}});
  }
}

bool FileFollower::ends_password_of(const User& user) const {
  const MutexLock lock(mutex_);
  const auto line = pending_.find(user.name);
  return line != pending_.end() && edit_for_line(user, line->second);
}

bool FileFollower::has_pending_line(const std::string& name) const {
  const MutexLock lock(mutex_);
  return pending_.contains(name);
}

PasswordHashes FileFollower::pending() const {
  const MutexLock lock(mutex_);
  return pending_;
}

// A line that has changed again since it was applied stays pending.
Result<void> FileFollower::forget(const PasswordHashes& applied) {
  for (const auto& [name, hash] : applied) {
    const MutexLock lock(mutex_);
    if (pending_.at(name) == hash) pending_.erase(name);
  }
  return save();
}

Result<void> FileFollower::save() {
  const MutexLock lock(saving_);
  std::string text;
  for (const auto& [name, hash] : pending()) text += name + ":" + fingerprint_of(hash) + "\n";
  if (!text.empty()) return pki::replace_file(disk_, path_, text, io::OpenMode::create_private);
  if (!disk_.info(path_)) return {};
  HANSA_RETURN_IF_ERROR(disk_.remove(path_));
  return disk_.sync_directory(path_.substr(0, path_.rfind('/')));
}

io::Task<Result<void>> FileFollower::apply_pending() {
  const PasswordHashes lines = pending();
  if (lines.empty()) co_return {};
  HANSA_CO_RETURN_IF_ERROR(co_await management_.follow_file(lines));
  co_return co_await io::blocking(io::Pool::disk, [&] { return forget(lines); });
}

io::Task<void> FileFollower::flush() {
  constexpr io::Duration flush_limit = std::chrono::seconds(2);  // A node must start and stop during an outage too.
  const auto applied = co_await io::with_deadline(flush_limit, apply_pending());
  if (applied) co_return;
  log_.warn("failed to apply the htpasswd file to the local users", {{"error", applied.error().message}});
}

io::Task<void> FileFollower::run(catalog::Catalog& catalog) {
  constexpr io::Duration retry_pause = std::chrono::seconds(2);
  return jobs::run(catalog, log_,
                   {.job = jobs::named("follow-htpasswd"),
                    .period = std::chrono::hours(1),
                    .first = jobs::at_once,
                    .after_failure = retry_pause,
                    .failure = "failed to apply the htpasswd file to the local users",
                    .wait_for_work = [this](io::Duration limit) { return noted_.wait(limit); }},
                   [this](jobs::Round&) { return apply_pending(); });
}

}  // namespace hansa::users
