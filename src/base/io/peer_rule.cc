#include "base/io/peer_rule.h"

#include <algorithm>
#include <array>
#include <utility>

namespace hansa::io {
namespace {

// A penalty concerns only the work that has failed. All nodes must agree on the owner of a blob, for example, and one
// late replica must not make this node disagree.
constexpr PeerCauseKind all_peer_causes[] = {
    {PeerCause::down, "down", PeerWork::any, PeerUse::last, "it does not respond"},
    {PeerCause::late, "late", PeerWork::any, PeerUse::last, "the latest calls to it have failed or are late"},
    {PeerCause::unready, "unready", PeerWork::any, PeerUse::last, "a fault has made it unready"},
    {PeerCause::slow, "slow", PeerWork::any, PeerUse::last, "it is much slower than the other members"},
    {PeerCause::cannot_store, "cannot_store", PeerWork::replicas, PeerUse::last, "it cannot write to its disk"},
    {PeerCause::late_replica, "late_replica", PeerWork::replicas, PeerUse::last, "it was late in storing a replica"},
    {PeerCause::slow_relay, "slow_relay", PeerWork::replicas, PeerUse::last, "it has delayed a relayed upload"},
    {PeerCause::failed_tracker, "failed_tracker", PeerWork::chains, PeerUse::never,
     "it has failed to answer as the tracker of a blob"},
    {PeerCause::wrong_bytes, "wrong_bytes", PeerWork::chains, PeerUse::never,
     "it has sent bytes that do not match their digest"},
    {PeerCause::failed_writer, "failed_writer", PeerWork::commits, PeerUse::never,
     "it has failed to append to the commit log"}};

bool cause_holds(PeerCause cause, const PeerRecord& record, MonotonicTime now) {
  switch (cause) {
    case PeerCause::down: return record.state == PeerState::down;
    case PeerCause::late: return record.state == PeerState::late;
    case PeerCause::unready: return record.unready;
    case PeerCause::slow: return record.is_slow();
    case PeerCause::cannot_store: return record.cannot_store;
    default: return now < record.penalty.until && record.penalty.causes.contains(cause);
  }
}

}  // namespace

std::span<const PeerCauseKind> peer_cause_kinds() {
  return all_peer_causes;
}

const PeerCauseKind& kind_of(PeerCause cause) {
  return *std::ranges::find(all_peer_causes, cause, &PeerCauseKind::cause);
}

std::string_view to_string(PeerWork work) {
  constexpr std::array<std::string_view, 5> names = {"any", "replicas", "chains", "commits", "requests"};
  return names.at(std::to_underlying(work));
}

bool PeerRecord::is_avoided() const {
  return judge_peer(*this, PeerWork::any, {}).use != PeerUse::freely;
}

PeerVerdict judge_peer(const PeerRecord& record, PeerWork work, MonotonicTime now) {
  PeerVerdict verdict;
  for (const PeerCauseKind& kind : all_peer_causes) {
    if (!cause_holds(kind.cause, record, now)) continue;
    verdict.causes.push_back(kind.cause);
    if (kind.work == PeerWork::any || kind.work == work) verdict.use = std::max(verdict.use, kind.use);
  }
  // The client of a cache node gets an error at once, instead of waiting for a store node that hangs.
  if (work == PeerWork::requests && record.state == PeerState::down) verdict.use = PeerUse::never;
  return verdict;
}

}  // namespace hansa::io
