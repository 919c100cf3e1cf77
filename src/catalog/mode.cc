#include "catalog/mode.h"

#include <fmt/core.h>

#include <utility>

#include "catalog/plan/read_only.h"
#include "catalog/query/snapshot.h"
#include "catalog/records/key_names.h"

namespace hansa::catalog {
namespace {

// The cause makes the API send the message as it is, like that of a policy, and not ask the client to log in.
Error final_refusal(std::string message) {
  return make_error(ErrorCode::denied, Subject::request, std::move(message))
      .with_cause(ErrorCause::wrong_mode)
      .with_details({{"refusedBy", "policy"}});
}

Error temporary_refusal(std::string message) {
  return make_error(ErrorCode::unavailable, Subject::request, std::move(message)).with_cause(ErrorCause::wrong_mode);
}

}  // namespace

std::string_view to_string(SiteRole role) {
  switch (role) {
    case SiteRole::primary: return "primary";
    case SiteRole::unconfirmed: return "unconfirmed";
    case SiteRole::switching: return "switching";
    case SiteRole::standby: return "standby";
    case SiteRole::joining: return "joining";
    case SiteRole::fenced: return "fenced";
  }
  return "unknown";
}

std::vector<std::string> Modes::names() const {
  std::vector<std::string> all;
  for (unsigned number = 0; number <= std::to_underlying(SiteRole::fenced); ++number) {
    const auto role = static_cast<SiteRole>(number);
    if (contains(role, false)) all.emplace_back(to_string(role));
  }
  if (when_read_only_) all.emplace_back("read-only");
  return all;
}

Error refusal_in(const Mode& mode, Modes allowed) {
  if (allowed.contains(mode.role, false)) return final_refusal("this registry is read-only: " + mode.read_only_reason);
  if (mode.role == SiteRole::switching) return temporary_refusal(mode.role_reason);
  if (mode.role == SiteRole::joining && allowed.contains(SiteRole::standby, false)) {
    return temporary_refusal("this standby is still comparing itself with its primary");
  }
  if (mode.role == SiteRole::unconfirmed && allowed.contains(SiteRole::primary, false)) {
    return temporary_refusal(
        "no standby has confirmed since this node started that this site is still the primary; see `hansa sites "
        "status`");
  }
  if (!mode.role_reason.empty()) return final_refusal(mode.role_reason);
  return final_refusal(fmt::format("this does not run at a site whose role is {}", to_string(mode.role)));
}

ModeSource::ModeSource(std::function<Result<Snapshot>()> snapshot) : snapshot_(std::move(snapshot)) {}

Result<Mode> ModeSource::current() {
  std::uint64_t seen = 0;
  {
    const MutexLock lock(mutex_);
    if (cached_) return *cached_;
    seen = invalidations_;
  }
  HANSA_TRY(Snapshot view, snapshot_());
  HANSA_TRY(Mode mode, in(view));
  const MutexLock lock(mutex_);
  if (seen == invalidations_) cached_ = mode;
  return mode;
}

Result<Mode> ModeSource::in(Snapshot& view) const {
  const RoleReader reader = role_reader_;
  HANSA_TRY(Mode mode, reader != nullptr ? reader(view) : Result<Mode>(Mode()));
  if (mode.role == SiteRole::unconfirmed && is_confirmed_) mode.role = SiteRole::primary;
  HANSA_TRY(const std::optional<std::string> reason, read_only_reason(view));
  mode.read_only = reason.has_value();
  mode.read_only_reason = reason.value_or("");

  const MutexLock lock(mutex_);
  if (!fence_.empty()) {
    mode.role = SiteRole::fenced;
    mode.role_reason = fence_;
  }
  return mode;
}

void ModeSource::set_role_reader(RoleReader reader) {
  role_reader_ = reader;
  invalidate();
}

void ModeSource::set_fence(std::string reason) {
  {
    const MutexLock lock(mutex_);
    fence_ = std::move(reason);
  }
  invalidate();
}

void ModeSource::set_confirmed(bool is_confirmed) {
  if (is_confirmed_.exchange(is_confirmed) != is_confirmed) invalidate();
}

bool ModeSource::depends_on(std::string_view key) {
  return key == key_name::read_only || key == key_name::site_role || key == key_name::site_members ||
         key == key_name::site_progress;
}

void ModeSource::invalidate() {
  const MutexLock lock(mutex_);
  cached_.reset();
  ++invalidations_;
}

}  // namespace hansa::catalog
