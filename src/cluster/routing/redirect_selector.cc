#include "cluster/routing/redirect_selector.h"

#include <fmt/core.h>

#include <cmath>
#include <utility>

namespace hansa::cluster {
namespace {

std::uint64_t added_load(const RedirectSelector::Wanted& wanted) {
  return std::min(wanted.bytes, io::max_load_per_response);
}

std::string retry_key(const RedirectSelector::Wanted& wanted) {
  return fmt::format("{} {} {}", wanted.client, wanted.digest.text(), wanted.offset);
}

}  // namespace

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
  return member.alive && may_redirect_to(url, wanted.traits) && urls_.state_of(member.id, url) != UrlState::unusable &&
         !members_.avoids(member.id);
}

std::vector<Source> RedirectSelector::find_sources(const MemberList& members, const catalog::Placement& placement,
                                                   const Wanted& wanted, catalog::Revision since) {
  const auto source_of = [this](const MemberState& member) {
    return Source{.id = member.id,
                  .silent = member.id != members_.self() &&
                            urls_.state_of(member.id, member.record.addresses.client) == UrlState::silent};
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
  // Right after a push no watermark covers the blob. Its members must fetch it anyway, which this node need not.
  if (placement.is_partial() && sources.empty()) sources = std::exchange(fetching, {});
  const bool may_copy = placement.is_partial() && wanted.size <= max_copy_size_;
  if (!may_copy && fetching.empty()) return sources;
  // A hot blob also goes to members that may have to fetch it first. A rollout often begins right after the push.
  const double pulls =
      demand_.add(wanted.digest, wanted.continues_pull ? 0 : wanted.bytes, wanted.size, clock_.monotonic());
  if (pulls < pulls_per_extra_copy) return sources;
  sources.insert(sources.end(), fetching.begin(), fetching.end());
  if (!may_copy) return sources;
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

Result<std::vector<Source>> RedirectSelector::candidates(catalog::Snapshot& view, const Wanted& wanted) {
  const std::vector<Source> serve_locally;

  // 1. A redirect costs a round trip, so it needs 1 MiB to pay off, or 64 KiB if the link of any member is full.
  //    This node's own link is not enough: its redirects empty that link, and it would then take all requests again.
  if (!ever_redirects(route_) || wanted.bytes < min_redirect_size_when_full) return serve_locally;
  if (wanted.bytes < min_redirect_size && !heartbeats_.is_any_link_full()) return serve_locally;
  const auto members = members_.members();
  if (members.size() < 2) return serve_locally;

  // 2. Unless cluster.route says otherwise, redirect only a client that has used this member's own name. A client of a
  //    balancer may be unable to reach the members.
  const MemberState* self = members.find(members_.self());
  if (route_ == Route::automatic &&
      (self == nullptr || !is_host_of(self->record.addresses.client, wanted.direct_host))) {
    has_served_indirect_client_ = true;
    return serve_locally;
  }

  // 3. List the live members that have the blob, or that may fetch a hot one, and whose address the client follows.
  HANSA_TRY(const auto placement, placements_.of(view));
  HANSA_TRY(const catalog::Revision since, view.referenced_since_estimate(wanted.digest));
  std::vector<Source> sources = find_sources(members, *placement, wanted, since);
  if (sources.size() > 1 && members_.avoids(members_.self())) {
    std::erase_if(sources, [this](const Source& source) { return source.id == members_.self(); });
  }

  // 4. Leave out the previous target of a client that repeats its request, because that redirect may have failed.
  if (wanted.client.empty()) return sources;
  const MutexLock guard(mutex_);
  if (const auto before = previous_target(retry_key(wanted), clock_.monotonic())) {
    std::erase_if(sources, [&](const Source& source) { return source.id == *before; });
  }
  return sources;
}

std::optional<Source> RedirectSelector::assign(std::vector<Source> sources, const Wanted& wanted,
                                               io::MonotonicTime now) {
  const MutexLock guard(mutex_);
  for (Source& source : sources) {
    const auto reported = heartbeats_.fresh(source.id).value_or(HeartbeatMonitor::Load{.at = now});
    LoadEstimate& estimate = loads_[source.id];
    estimate.report(reported.bytes, reported.at);
    source.load = estimate.bytes();
  }
  const auto index = choose_source(sources, source_key(wanted.digest, wanted.offset), added_load(wanted));
  if (!index) return std::nullopt;
  const Source& chosen = sources[*index];
  loads_[chosen.id].assign(added_load(wanted), now);
  if (chosen.id == members_.self()) {
    // Many clients may share one address, so the next request from it must not count as a retry.
    recent_.erase(retry_key(wanted));
  } else if (!wanted.client.empty()) {
    remember_redirect(retry_key(wanted), chosen.id, now);
  }
  return chosen;
}

void RedirectSelector::retract(const io::NodeId& id, const Wanted& wanted, io::MonotonicTime assigned_at) {
  const MutexLock guard(mutex_);
  loads_[id].retract(added_load(wanted), assigned_at);
}

io::Task<std::optional<std::string>> RedirectSelector::choose(std::vector<Source> sources, const Wanted& wanted) {
  const MemberList members = members_.members();
  for (int probes = 0;;) {
    // 1. Choose the least loaded member.
    const io::MonotonicTime now = clock_.monotonic();
    const auto chosen = assign(without_silent_peers(sources, members_.self()), wanted, now);
    const MemberState* peer = chosen && chosen->id != members_.self() ? members.find(chosen->id) : nullptr;
    if (peer == nullptr) co_return std::nullopt;

    // 2. Redirect if it answers. On a full link probes are often late, so a heartbeat is enough, or even an earlier one
    //    if no other peer answers either.
    std::string url = peer->record.addresses.client;
    const bool all_silent = chosen->silent || probes == max_probes_per_request;
    UrlState state = urls_.state_of(peer->id, url);
    if (state == UrlState::answering && !all_silent) {
      ++probes;
      state = co_await urls_.confirm(peer->id, url);
    }
    const bool must_spread = heartbeats_.is_link_full(peer->id);
    const bool is_only_late = state == UrlState::late || (state == UrlState::silent && all_silent);
    if (state == UrlState::answering || (is_only_late && must_spread)) {
      ++redirects_;
      while (url.ends_with('/')) url.pop_back();
      co_return url;
    }

    // 3. Serve the blob here if no link is full, because that is faster than a further probe. Otherwise choose again.
    retract(peer->id, wanted, now);
    if (!must_spread) co_return std::nullopt;
    const auto source = std::ranges::find(sources, peer->id, &Source::id);
    source->silent = true;
    if (state == UrlState::unusable) sources.erase(source);
  }
}

}  // namespace hansa::cluster
