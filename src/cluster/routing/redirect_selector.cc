#include "cluster/routing/redirect_selector.h"

#include <algorithm>
#include <cmath>

#include "catalog/records/member_records.h"

namespace hansa::cluster {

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

Result<std::optional<RedirectSelector::Candidate>> RedirectSelector::choose(catalog::Snapshot& view,
                                                                            const Wanted& wanted) {
  const std::optional<Candidate> serve_locally;
  const std::uint64_t bytes = std::min(wanted.bytes, max_load_per_response);
  if (route_ != Route::redirect || bytes < min_redirect_size) return serve_locally;
  HANSA_TRY(const auto layout, view.layout());
  if (!layout || layout->record.members.size() < 2) return serve_locally;
  HANSA_TRY(const catalog::Revision since, view.referenced_since_estimate(wanted.digest));
  std::vector<Source> sources;
  std::vector<std::string> urls;
  for (const auto& member : members_.members()) {
    const bool self = member.id == members_.self();
    if (!member.watermark || !catalog::watermark_covers(member.id.value(), member.record, *member.watermark,
                                                        layout->record, wanted.digest, since)) {
      continue;
    }
    const std::string& url = member.record.addresses.client;
    if (!self && (!member.alive || !may_redirect_to(url, wanted.traits) || !urls_.usable(member.id, url))) continue;
    const auto sending = heartbeats_.fresh(member.id);
    if (!self && (!sending || heartbeats_.leaving(member.id))) continue;
    sources.push_back({.id = member.id, .load = sending.value_or(0)});
    urls.push_back(self ? std::string() : url);
  }
  const auto now = clock_.monotonic();
  const std::string request_key = wanted.client + " " + wanted.digest.text() + " " + std::to_string(wanted.offset);
  const MutexLock guard(mutex_);
  if (const auto before = wanted.client.empty() ? std::nullopt : previous_target(request_key, now)) {
    const auto at = std::ranges::find(sources, *before, &Source::id);
    if (at != sources.end()) {
      urls.erase(urls.begin() + (at - sources.begin()));
      sources.erase(at);
    }
  }
  for (auto& source : sources) source.load += static_cast<std::uint64_t>(decayed_bytes(assigned_[source.id], now));
  const auto chosen = choose_source(sources, source_key(wanted.digest, wanted.offset), bytes);
  if (!chosen) return serve_locally;
  AssignedLoad& assigned = assigned_[sources[*chosen].id];
  assigned = {.bytes = decayed_bytes(assigned, now) + static_cast<double>(bytes), .at = now};
  if (urls[*chosen].empty()) {
    // Many clients may share one address, so the next request from it must not count as a retry.
    recent_.erase(request_key);
    return serve_locally;
  }
  if (!wanted.client.empty()) remember_redirect(request_key, sources[*chosen].id, now);
  return std::optional(Candidate{.id = sources[*chosen].id, .url = urls[*chosen]});
}

io::Task<std::optional<std::string>> RedirectSelector::confirm(Candidate candidate) {
  const bool answered = co_await urls_.confirm(candidate.id, candidate.url);
  if (!answered) co_return std::nullopt;
  ++redirects_;
  while (candidate.url.ends_with('/')) candidate.url.pop_back();
  co_return std::move(candidate.url);
}

}  // namespace hansa::cluster
