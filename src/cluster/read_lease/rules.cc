#include "cluster/read_lease/rules.h"

#include <algorithm>

#include "base/mutant.h"
#include "catalog/records/record_kinds.h"

namespace hansa::read_lease {
namespace {

// A node that cannot call its peers also revokes healthy readers, so the pause must stay short.
constexpr unsigned max_pause_doublings = 4;

}  // namespace

io::Duration with_margin(io::Duration span) {
  if (mutant(Mutant::lease_without_margin)) return span / 4;
  return span + span / 10;
}

std::optional<std::string_view> scope_of_write(std::string_view key) {
  const catalog::RecordKind* const kind = catalog::kind_of_key(key);
  if (kind == nullptr) return key;  // The writer of an unknown kind waits, which is slower but never wrong.
  if (kind->lease == catalog::LeaseScope::none) return std::nullopt;
  if (kind->lease == catalog::LeaseScope::key) return key;
  const std::string_view rest = key.substr(kind->key.size());
  return rest.substr(0, rest.find_first_of(":@"));
}

bool has_scoped_write(const meta::Commit& commit) {
  const auto is_scoped = [](std::string_view key) { return scope_of_write(key).has_value(); };
  return std::ranges::any_of(commit.puts, is_scoped, &meta::Put::key) || std::ranges::any_of(commit.deletes, is_scoped);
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
