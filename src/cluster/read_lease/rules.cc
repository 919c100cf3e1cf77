#include "cluster/read_lease/rules.h"

#include <algorithm>

#include "base/mutant.h"

namespace hansa::read_lease {
namespace {

// The first path components of the keys that no request reads under a lease. A kind that is not listed makes its
// writers wait, which is slower but never wrong.
constexpr std::string_view unleased_kinds[] = {
    // The metadata store, its members and its readers.
    "head", "writer", "alarm", "tick", "layout", "addresses", "format", "bucket-cluster", "node", "alive", "holds",
    "reader",
    "seat",  // Stored name.
    // Conflict keys.
    "in", "quota",
    // Background work.
    "task", "sync", "event", "event-progress", "trash", "horizon", "scrubbed", "adoption", "adopted", "push-mirror",
    // The activity log, whose readers pass a barrier.
    "activity", "activity-dropped",
    // Pull counts, which only search shows.
    "pulls", "pulled", "folded", "stats"};
// The kinds whose keys continue with the name of a repository.
constexpr std::string_view repository_kinds[] = {"repo",  "manifest", "tag",     "link",
                                                 "grave", "expired",  "pending", "incomplete"};  // Stored names.
// The kinds that the upload of a new blob creates. A node that lacks them finds no blob or no repository, and it
// reports neither without a barrier.
constexpr std::string_view upload_kinds[] = {"link", "repo", "object"};

// A node that cannot call its peers also revokes healthy readers, so the pause must stay short.
constexpr unsigned max_pause_doublings = 4;

template <class Kinds>
bool is_among(const Kinds& kinds, std::string_view kind) {
  return std::ranges::find(kinds, kind) != std::ranges::end(kinds);
}

}  // namespace

io::Duration with_margin(io::Duration span) {
  if (mutant(Mutant::lease_without_margin)) return span / 4;
  return span + span / 10;
}

std::optional<std::string_view> scope_of_write(std::string_view key, bool created) {
  const std::string_view kind = key.substr(0, key.find('/'));
  if (is_among(unleased_kinds, kind) || (created && is_among(upload_kinds, kind))) return std::nullopt;
  if (kind == key || !is_among(repository_kinds, kind)) return key;
  const std::string_view rest = key.substr(kind.size() + 1);
  return rest.substr(0, rest.find_first_of(":@"));
}

bool has_scoped_write(const meta::Commit& commit, bool covers_uploads) {
  const auto is_scoped_put = [&commit, covers_uploads](const meta::Put& put) {
    const auto requires_absence = [&put](const meta::Compare& one) { return one.equals == 0 && one.key == put.key; };
    return scope_of_write(put.key, !covers_uploads && std::ranges::any_of(commit.compares, requires_absence))
        .has_value();
  };
  const auto is_scoped_delete = [](std::string_view key) { return scope_of_write(key, false).has_value(); };
  return std::ranges::any_of(commit.puts, is_scoped_put) || std::ranges::any_of(commit.deletes, is_scoped_delete);
}

RegistrationStep next_registration_step(const RegistrationState& state, io::Duration span, io::Duration idle_limit) {
  if (state.record == RegistrationState::Record::absent) {
    return state.wanted && !state.stopping ? RegistrationStep::enroll : RegistrationStep::wait;
  }
  if (state.record != RegistrationState::Record::active || state.stopping || state.idle >= idle_limit) {
    return RegistrationStep::retire;
  }
  return state.used && state.remaining <= span / 2 ? RegistrationStep::renew : RegistrationStep::wait;
}

io::Duration pause_after_revocation(io::Duration span, unsigned revocations) {
  return span * (1 << std::min(revocations, max_pause_doublings));
}

}  // namespace hansa::read_lease
