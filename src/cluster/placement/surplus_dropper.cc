#include "cluster/placement/surplus_dropper.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/io/wait.h"
#include "base/mutant.h"
#include "catalog/jobs/runner.h"
#include "cluster/membership/scaling.h"

namespace hansa::cluster {
namespace {

constexpr io::Duration drop_round_interval = std::chrono::seconds(1);
constexpr std::size_t drop_batches_per_round = 32;
constexpr std::size_t drop_listing_page = 500;
// The least time between two listings of the disk under one layout.
constexpr io::Duration relisting_interval = std::chrono::minutes(1);

}  // namespace

std::shared_ptr<const catalog::Placement> SurplusDropper::placement() const {
  const MutexLock lock(mutex_);
  return placement_;
}

// If the placement is outdated, the listing for the next one finds the file.
void SurplusDropper::note_receipt(const oci::Digest& digest) {
  const auto current = placement();
  if (!current || !is_surplus(*current, self(), digest)) return;
  // The uploads of one period become due together, so that they share the requests to each peer.
  const auto peers = static_cast<int>(std::min(current->layout().members.size() - 1, max_fan_out));
  const io::Duration period = std::max(drop_round_interval, delay_ * peers / static_cast<int>(max_fan_out));
  const io::MonotonicTime earliest = now() + delay_;
  surplus_.add({.digest = digest}, earliest + (period - (earliest - io::MonotonicTime()) % period));
}

io::Task<void> SurplusDropper::loop() {
  return jobs::run(ports_.replication.catalog, ports_.replication.log,
                   {.job = jobs::named("drop-replicas"),
                    .period = drop_round_interval,
                    .first = jobs::at_once,
                    .failure = "failed to drop surplus replicas; retrying"},
                   [this](jobs::Round&) { return round(); });
}

io::Task<Result<void>> SurplusDropper::round() {
  HANSA_CO_TRY(const auto current, ports_.selector.placement());
  if (current != placement()) adopt(current);
  if (!current->is_partial()) co_return {};
  HANSA_CO_RETURN_IF_ERROR(co_await continue_listing(*current));
  for (std::size_t batch = 0; batch < drop_batches_per_round; ++batch) {
    auto attempts = surplus_.due(now(), max_confirmed_blobs);
    if (attempts.empty()) break;
    // No earlier receipt has a later tick, and a later receipt invalidates the attempt.
    const catalog::TickNumber tick = ports_.replication.catalog.newest_tick();
    HANSA_CO_TRY(auto candidates, co_await select(*current, std::move(attempts)));
    HANSA_CO_RETURN_IF_ERROR(co_await collect_confirmations(*current, candidates));
    turn_to_substitutes(*current, candidates);
    HANSA_CO_RETURN_IF_ERROR(co_await collect_confirmations(*current, candidates));
    for (Candidate& candidate : candidates)
      HANSA_CO_RETURN_IF_ERROR(co_await drop_or_postpone(*current, std::move(candidate), tick));
  }
  co_return {};
}

void SurplusDropper::adopt(std::shared_ptr<const catalog::Placement> placement) {
  {
    const MutexLock lock(mutex_);
    placement_ = std::move(placement);
  }
  surplus_.clear();
  listing_ = true;
  listed_to_.reset();
}

io::Task<Result<void>> SurplusDropper::continue_listing(const catalog::Placement& placement) {
  if (!listing_ && now() >= next_listing_) listing_ = surplus_.take_incomplete();
  while (listing_ && surplus_.wait_for_space()) {
    const std::uint64_t unlisted = ports_.files.unlisted();
    HANSA_CO_TRY(const auto page, co_await ports_.files.list(listed_to_, drop_listing_page));
    if (ports_.files.unlisted() != unlisted) surplus_.note_incomplete();
    for (const blob::StoredBlob& file : page) {
      if (is_surplus(placement, self(), file.digest)) surplus_.add(file, now() + delay_);
    }
    listing_ = page.size() >= drop_listing_page;
    listed_to_ = listing_ ? std::optional(page.back().digest) : std::nullopt;
    next_listing_ = now() + relisting_interval;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(io::Duration::zero()));
  }
  co_return {};
}

// Ends the attempts that cannot succeed now, and returns the others.
io::Task<Result<std::vector<SurplusDropper::Candidate>>> SurplusDropper::select(
    const catalog::Placement& placement, std::vector<SurplusReplicas::Attempt> attempts) {
  const auto members = ports_.replication.members.members();
  const auto is_alive = [&members](const std::string& id) {
    const MemberState* member = members.find(io::NodeId(id));
    return member != nullptr && member->alive;
  };
  std::vector<Candidate> candidates;
  for (SurplusReplicas::Attempt& attempt : attempts) {
    const oci::Digest digest = attempt.blob.digest;
    const auto file = co_await ports_.replication.blobs.stat(digest);
    if (!file && file.error().code == ErrorCode::cancelled) co_return file.error();
    if (file) attempt.blob.size = file->size;
    HANSA_CO_TRY(const bool referenced, ports_.replication.catalog.read(&catalog::Snapshot::is_referenced, digest));
    std::vector<std::string> to_ask = placement.members_of(digest);
    // stat() also reports an unreadable file as absent. Such a file is dropped like any other while it is referenced.
    const bool absent = !file && file.error().code == ErrorCode::not_found;
    if (!is_surplus(placement, self(), digest) || (absent && !referenced)) {
      surplus_.remove(attempt);
    } else if (!referenced || !std::ranges::all_of(to_ask, is_alive)) {
      surplus_.postpone(attempt, now());  // A push may still commit an unreferenced file. Otherwise it is swept.
    } else {
      // A member that is new to the blob is asked first, so that the others verify their files only once.
      const auto previous = placement.previous_members_of(digest);
      std::ranges::partition(to_ask, [&](const std::string& id) { return catalog::lists_member(previous, id); });
      candidates.push_back({.attempt = std::move(attempt), .to_ask = std::move(to_ask)});
    }
  }
  co_return candidates;
}

// Asks the members of each placement one after the other, until one of them does not confirm.
io::Task<Result<void>> SurplusDropper::collect_confirmations(const catalog::Placement& placement,
                                                             std::vector<Candidate>& candidates) {
  for (std::size_t step = 0; step < placement.replicas(); ++step) {
    std::map<std::string, std::vector<Candidate*>> by_member;
    for (Candidate& candidate : candidates) {
      if (candidate.confirmations.size() < step || candidate.to_ask.empty()) continue;
      by_member[candidate.to_ask.back()].push_back(&candidate);
      candidate.to_ask.pop_back();
    }
    for (const auto& [member, asked] : by_member) {
      std::vector<blob::StoredBlob> blobs;
      for (const Candidate* candidate : asked) blobs.push_back(candidate->attempt.blob);
      const auto answer = co_await ports_.confirmer.ask(io::NodeId(member), placement.layout(), std::move(blobs));
      if (!answer && answer.error().code == ErrorCode::cancelled) co_return answer.error();
      if (!answer) {
        ports_.replication.log.debug("failed to ask a member to confirm its replicas",
                                     {{"member", member}, {"error", answer.error().message}});
        continue;
      }
      for (Candidate* candidate : asked) {
        const auto found = answer->find(candidate->attempt.blob.digest);
        if (found != answer->end()) candidate->confirmations.push_back(found->second);
      }
    }
  }
  co_return {};
}

// A full member keeps the blobs that it has, so the substitutes count only after the placement has failed to confirm.
void SurplusDropper::turn_to_substitutes(const catalog::Placement& placement,
                                         std::vector<Candidate>& candidates) const {
  const auto members = ports_.replication.members.members();
  for (Candidate& candidate : candidates) {
    candidate.to_ask.clear();
    if (candidate.confirmations.size() == placement.replicas()) continue;
    const oci::Digest& digest = candidate.attempt.blob.digest;
    auto substitutes = substitute_placement(placement, members, self(), digest);
    const auto is_assigned = [&](const std::string& id) { return placement.assigns(id, digest); };
    const auto is_alive = [&members](const std::string& id) { return members.find(io::NodeId(id))->alive; };
    if (std::ranges::all_of(substitutes, is_assigned) || !std::ranges::all_of(substitutes, is_alive)) continue;
    candidate.to_ask = std::move(substitutes);
    candidate.confirmations.clear();
  }
}

io::Task<Result<void>> SurplusDropper::drop_or_postpone(const catalog::Placement& placement, Candidate candidate,
                                                        catalog::TickNumber tick) {
  const blob::StoredBlob& file = candidate.attempt.blob;
  Result<bool> dropped = false;
  if (may_drop(placement, ports_.replication.members.members(), self(), file.digest, candidate.confirmations, tick)) {
    // Under the digest's lock. The replicator and the confirmer look at the file only after they have seen a layout, so
    // neither can find it for a newer layout and then lose it to this drop.
    std::function<bool()> still_valid = [this, &placement, &candidate] {
      const auto newest = ports_.selector.placement();
      return newest && newest->get() == &placement && surplus_.is_current(candidate.attempt) && ports_.may_delete();
    };
    dropped = co_await ports_.files.drop(file.digest, std::move(still_valid));
  }
  if (dropped && *dropped) {
    surplus_.remove(candidate.attempt);
    ++dropped_blobs_;
    dropped_bytes_ += file.size;
    ports_.replication.log.debug("dropped a surplus replica", {{"digest", file.digest.text()}});
    co_return {};
  }
  surplus_.postpone(candidate.attempt, now());
  if (!dropped) co_return std::move(dropped).error();
  co_return {};
}

bool is_surplus(const catalog::Placement& placement, std::string_view self, const oci::Digest& digest) {
  return placement.is_partial() && catalog::lists_member(placement.layout().members, self) &&
         !placement.assigns(self, digest);
}

std::vector<std::string> substitute_placement(const catalog::Placement& placement, const MemberList& members,
                                              std::string_view self, const oci::Digest& digest) {
  const catalog::ClusterLayout& layout = placement.layout();
  std::set<std::string> full;
  for (const std::string& id : layout.members) {
    const MemberState* member = members.find(io::NodeId(id));
    if (member == nullptr) return {};
    if (member->load.full) full.insert(id);
  }
  std::vector<std::string> chosen = placement.members_of(digest, full);
  if (chosen.size() < layout.replicas || catalog::lists_member(chosen, self)) return {};
  const auto count_in_zone_of = [&](std::string_view one) {
    return std::ranges::count_if(chosen, [&](const std::string& id) { return catalog::share_zone(layout, one, id); });
  };
  const auto shares_its_zone = [&](const std::string& id) { return count_in_zone_of(id) > 1; };
  if (count_in_zone_of(self) == 0 && std::ranges::any_of(chosen, shares_its_zone)) return {};
  return chosen;
}

bool may_drop(const catalog::Placement& placement, const MemberList& members, std::string_view self,
              const oci::Digest& digest, const std::vector<catalog::ReplicaReceipt>& confirmations,
              catalog::TickNumber tick) {
  if (!is_surplus(placement, self, digest)) return false;
  const auto has_confirmed = [&](const std::string& id) {
    const MemberState* member = members.find(io::NodeId(id));
    if (member == nullptr || member->record.state != catalog::NodeState::active) return false;
    return std::ranges::any_of(confirmations, [&](const catalog::ReplicaReceipt& receipt) {
      return receipt.node == id && receipt.disk == member->record.disk && receipt.tick >= tick;
    });
  };
  const auto have_confirmed = [&](const std::vector<std::string>& ids) {
    const auto confirmed = static_cast<std::uint64_t>(std::ranges::count_if(ids, has_confirmed));
    return confirmed >= (mutant(Mutant::replica_dropped_early) ? 1 : placement.layout().replicas);
  };
  return have_confirmed(placement.members_of(digest)) ||
         have_confirmed(substitute_placement(placement, members, self, digest));
}

}  // namespace hansa::cluster
