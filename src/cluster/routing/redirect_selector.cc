#include "cluster/routing/redirect_selector.h"

#include <fmt/core.h>

#include <cmath>
#include <utility>

namespace hansa::cluster {

double PullDemand::Demand::pulls_at(io::MonotonicTime now) const {
  return pulls * std::exp2(-std::chrono::duration<double>(now - at) / std::chrono::duration<double>(demand_half_life));
}

double PullDemand::add(const oci::Digest& digest, std::uint64_t bytes, std::uint64_t size, io::MonotonicTime now) {
  const MutexLock guard(mutex_);
  if (demands_.size() >= max_demand_entries) {
    std::erase_if(demands_, [now](const auto& one) { return one.second.pulls_at(now) <= 1; });
    // Forgetting is safe, and cheaper than another pass for each request. A hot blob is soon noticed again.
    if (demands_.size() > max_demand_entries / 2) demands_.clear();
  }
  Demand& demand = demands_.try_emplace(digest, Demand{.pulls = 0, .at = now}).first->second;
  const double share = bytes >= size ? 1 : static_cast<double>(bytes) / static_cast<double>(size);
  demand = {.pulls = demand.pulls_at(now) + share, .at = now};
  return demand.pulls;
}

double RedirectSelector::decayed_bytes(const AssignedLoad& assigned, io::MonotonicTime now) const {
  const double half_lives =
      std::chrono::duration<double>(now - assigned.at) / std::chrono::duration<double>(load_half_life);
  return assigned.bytes * std::exp2(-half_lives);
}

std::optional<io::NodeId> RedirectSelector::previous_target(const std::string& key, io::MonotonicTime now) const {
  const auto known = recent_.find(key);
  if (known == recent_.end() || now - known->second.at >= retry_window) return std::nullopt;
  return known->second.to;
}

void RedirectSelector::remember_redirect(std::string key, io::NodeId to, io::MonotonicTime now) {
  if (recent_.size() >= max_recent_redirects) {
    std::erase_if(recent_, [now](const auto& one) { return now - one.second.at >= retry_window; });
  }
  // This is safe, because the entries only help clients that retry at once.
  if (recent_.size() >= max_recent_redirects) recent_.clear();
  recent_.insert_or_assign(std::move(key), Redirect{.to = std::move(to), .at = now});
}

bool RedirectSelector::accepts_client(const MemberState& member, const Wanted& wanted) const {
  if (member.id == members_.self()) return true;
  const std::string& url = member.record.addresses.client;
  return member.alive && may_redirect_to(url, wanted.traits) && urls_.usable(member.id, url) &&
         heartbeats_.fresh(member.id) && !heartbeats_.leaving(member.id) && !members_.avoids(member.id);
}

std::vector<Source> RedirectSelector::find_sources(const MemberList& members, const catalog::Placement& placement,
                                                   const Wanted& wanted, catalog::Revision since) {
  const auto source_of = [this](const MemberState& member) {
    return Source{.id = member.id, .load = heartbeats_.fresh(member.id).value_or(0)};
  };
  const std::vector<std::string> placed = placement.members_of(wanted.digest);
  std::vector<Source> sources;
  std::vector<Source> fetching;
  for (const std::string& id : placed) {
    const MemberState* member = members.find(io::NodeId(id));
    if (member == nullptr || !accepts_client(*member, wanted)) continue;
    const auto holding = placement.holding(id, member->record, member->watermark.get(), wanted.digest, since);
    if (holding >= (placement.is_partial() ? catalog::Holding::likely : catalog::Holding::certain)) {
      sources.push_back(source_of(*member));
    } else if (holding == catalog::Holding::assigned && !member->load.full) {
      fetching.push_back(source_of(*member));
    }
  }
  if (!placement.is_partial()) return sources;
  // Right after a push no watermark covers the blob. Its members must fetch it anyway, which this node need not.
  if (sources.empty()) sources = std::move(fetching);
  if (wanted.size > max_copy_size_) return sources;
  const double pulls = demand_.add(wanted.digest, wanted.bytes, wanted.size, clock_.monotonic());
  if (pulls < pulls_per_extra_copy) return sources;
  std::vector<Source> others;
  for (const MemberState& member : members) {
    const bool has_space = member.record.state == catalog::NodeState::active && !member.load.full;
    const bool known = std::ranges::find(sources, member.id, &Source::id) != sources.end();
    if (has_space && !known && accepts_client(member, wanted)) others.push_back(source_of(member));
  }
  for (const std::size_t index : choose_extra_copies(others, members_.self(), wanted.digest, pulls)) {
    sources.push_back(others[index]);
  }
  return sources;
}

Result<std::optional<RedirectSelector::Candidate>> RedirectSelector::choose(catalog::Snapshot& view,
                                                                            const Wanted& wanted) {
  const std::optional<Candidate> serve_locally;
  const std::uint64_t bytes = std::min(wanted.bytes, max_load_per_response);
  if (!ever_redirects(route_) || bytes < min_redirect_size) return serve_locally;
  const auto members = members_.members();
  if (members.size() < 2) return serve_locally;
  const MemberState* self = members.find(members_.self());
  if (route_ == Route::automatic &&
      (self == nullptr || !is_host_of(self->record.addresses.client, wanted.direct_host))) {
    has_served_indirect_client_ = true;
    return serve_locally;
  }
  HANSA_TRY(const auto placement, placements_.of(view));
  HANSA_TRY(const catalog::Revision since, view.referenced_since_estimate(wanted.digest));
  std::vector<Source> sources = find_sources(members, *placement, wanted, since);
  if (sources.size() > 1 && members_.avoids(members_.self())) {
    std::erase_if(sources, [this](const Source& source) { return source.id == members_.self(); });
  }
  const auto now = clock_.monotonic();
  const std::string request_key = fmt::format("{} {} {}", wanted.client, wanted.digest.text(), wanted.offset);
  const MutexLock guard(mutex_);
  if (const auto before = wanted.client.empty() ? std::nullopt : previous_target(request_key, now)) {
    std::erase_if(sources, [&](const Source& source) { return source.id == *before; });
  }
  for (auto& source : sources) source.load += static_cast<std::uint64_t>(decayed_bytes(assigned_[source.id], now));
  const auto chosen = choose_source(sources, source_key(wanted.digest, wanted.offset), bytes);
  if (!chosen) return serve_locally;
  AssignedLoad& assigned = assigned_[sources[*chosen].id];
  assigned = {.bytes = decayed_bytes(assigned, now) + static_cast<double>(bytes), .at = now};
  if (sources[*chosen].id == members_.self()) {
    // Many clients may share one address, so the next request from it must not count as a retry.
    recent_.erase(request_key);
    return serve_locally;
  }
  if (!wanted.client.empty()) remember_redirect(request_key, sources[*chosen].id, now);
  return std::optional(
      Candidate{.id = sources[*chosen].id, .url = members.find(sources[*chosen].id)->record.addresses.client});
}

io::Task<std::optional<std::string>> RedirectSelector::confirm(Candidate candidate) {
  const bool answered = co_await urls_.confirm(candidate.id, candidate.url);
  if (!answered) co_return std::nullopt;
  ++redirects_;
  while (candidate.url.ends_with('/')) candidate.url.pop_back();
  co_return std::move(candidate.url);
}

}  // namespace hansa::cluster
