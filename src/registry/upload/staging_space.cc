#include "registry/upload/staging_space.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace hansa::registry {

io::Task<Result<void>> StagingSpace::admit(std::uint64_t declared) {
  // A small body does little harm before its write fails, so it saves the system call.
  if (declared <= max_kept_after_refusal) co_return {};
  auto fits = co_await plane_.check_space(declared);
  if (fits) co_return fits;
  // Other uploads give way only if that would help. Otherwise any client could end them by declaring a petabyte.
  if (co_await plane_.check_space(declared - std::min(declared, bytes().total))) note_shortage();
  co_return fits;
}

// The shortage outlasts the idle limit, so that it also ends an upload that was abandoned just now.
void StagingSpace::note_shortage() {
  short_until_ = catalog_.boot_time().since_boot + 2 * idle_limit_when_short;
}

UploadBytes StagingSpace::bytes() const {
  UploadBytes out = sessions_.bytes();
  out.total += leftover_bytes_;
  if (const UploadRelaying* relaying = plane_.traits().relaying) out.total += relaying->relays.received_bytes();
  return out;
}

// Only the first call adds files. A later file without a session may belong to an import.
io::Task<Result<void>> StagingSpace::update_leftovers() {
  const bool first = !started_;
  if (first) started_ = catalog_.boot_time();
  const PlaneTraits traits = plane_.traits();
  if (!traits.staging_survives_restart || (!first && leftovers_.empty())) co_return {};
  HANSA_CO_TRY(const auto ids, co_await plane_.list_staged());
  std::map<std::string, std::uint64_t> remaining;
  std::uint64_t total = 0;
  for (const std::string& id : ids) {
    if (sessions_.find(id) || (traits.relaying != nullptr && traits.relaying->relays.is_staging(id))) continue;
    if (first) {
      const auto file = co_await plane_.fetch_store().read_staged(id);
      if (!file) continue;
      const auto size = co_await (*file)->size();
      leftovers_[id] = size.value_or(0);
    }
    if (!leftovers_.contains(id)) continue;
    remaining[id] = leftovers_[id];
    total += leftovers_[id];
  }
  leftovers_ = std::move(remaining);
  leftover_bytes_ = total;
  co_return {};
}

io::Task<Result<void>> StagingSpace::reclaim(bool disk_is_short) {
  HANSA_CO_RETURN_IF_ERROR(co_await update_leftovers());
  const io::BootTime now = catalog_.boot_time();
  if (!disk_is_short && now.since_boot >= short_until_.load()) co_return {};
  std::vector<std::string> files;
  if (now - *started_ >= leftover_limit_when_short) {
    for (const auto& [id, size] : leftovers_) files.push_back(id);
  }
  HANSA_CO_TRY(const std::size_t count, co_await sessions_.discard_idle(idle_limit_when_short, std::move(files)));
  if (count > 0) log_.warn("discarded idle uploads because the disk is short of space", {{"count", count}});
  if (const UploadRelaying* relaying = plane_.traits().relaying)
    co_await relaying->relays.expire(idle_limit_when_short);
  co_return co_await update_leftovers();
}

}  // namespace hansa::registry
