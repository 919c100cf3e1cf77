#include "extensions/sites/state/roles.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/mutant.h"
#include "base/size_text.h"
#include "registry/hooks.h"

namespace hansa::sites {
namespace {

// Keeps this site's own entry, because the other site may still list an earlier key for it.
void take_members(Group& own, const Group& other) {
  std::erase_if(own.members, [&](const Member& member) { return member.name != own.site; });
  for (const Member& member : other.members) {
    if (member.name != own.site && own.members.size() < max_sites) own.members.push_back(member);
  }
  own.removed = other.removed;
  own.may_lack_names = other.may_lack_names;
  own.version = other.version;
}

void reset_progress(Progress& progress) {
  progress.lost_blobs = std::exchange(progress, {}).lost_blobs;
}

void enter_term(Pairing& own, Term term, Role role) {
  Self& self = own.self;
  self.term = std::move(term);
  self.role = role;
  self.switch_to = self.switch_id = self.unpaired_by = "";
  self.invitations.clear();
  if (role != Role::primary) return;
  self.timeline = self.term.timeline;
  self.led_term = self.term.id;
  self.is_newcomer = false;
  self.backup_ms = 0;
  reset_progress(own.progress);
  own.progress.sent = self.term.serials;
}

std::string problem_of(const Pairing& pairing, std::optional<std::int64_t> copy_age_seconds) {
  const Self& self = pairing.self;
  // A primary that has unpaired its last standby stays paired, in order to fence that site if it returns.
  if (self.takes_writes() && pairing.group.members.size() + pairing.group.removed.size() > 1) return {};
  if (self.takes_writes())
    return fmt::format("{0} has no standby; invite one, or run `hansa sites unpair {0}`", pairing.name());
  if (!self.follows()) return refusal_of_changes(pairing).message;
  if (!pairing.progress.error.empty())
    return fmt::format("{} cannot replicate from {}: {}", pairing.name(), self.term.primary, pairing.progress.error);
  if (!copy_age_seconds || self.timeline != self.term.timeline)
    return fmt::format("{} has no complete copy of {} yet", pairing.name(), self.term.primary);
  if (std::chrono::seconds(*copy_age_seconds) <= max_healthy_age) return {};
  return fmt::format("the copy at {} is {} seconds old", pairing.name(), *copy_age_seconds);
}

}  // namespace

SiteState state_of(const Pairing& pairing, std::int64_t now_ms) {
  const Self& self = pairing.self;
  const CopyPoint& copied = pairing.progress.copied;
  SiteState state{.group = pairing.group, .role = self.role, .term = self.term};
  if (self.follows() && self.timeline == self.term.timeline) state.progress = pairing.progress;
  // A clock that was set back must not make an old copy look new.
  if (!copied.term.empty()) state.copy_age_seconds = std::abs(now_ms - copied.time_ms) / 1000;
  if (self.role == Role::primary) state.copy_age_seconds = 0;
  if (pairing.progress.lost_blobs > 0) {
    state.loss = fmt::format(
        "{} has lost {}, which it tries to fetch from the other sites; if this persists, its log says why, and "
        "which image to push again or delete",
        pairing.name(), format_count(pairing.progress.lost_blobs, "blob", "blobs"));
  }
  state.problem = problem_of(pairing, state.copy_age_seconds);
  if (state.problem.empty()) state.problem = state.loss;
  return state;
}

std::string_view to_string(Role role) {
  switch (role) {
    case Role::fenced: return "fenced";
    case Role::joining: return "joining";
    case Role::standby: return "standby";
    case Role::primary: return "primary";
  }
  return "unknown";
}

bool was_set_back(const Pairing& primary, const std::string& standby, std::uint64_t received) {
  const Serials& sent = primary.progress.sent;
  return received > (sent.contains(standby) ? sent.at(standby) : 0) && !mutant(Mutant::restored_primary_followed);
}

SiteState notice_of_removal(const Pairing& own, const Member& removed) {
  const Term& term = own.self.term;
  return {.group = {{}, own.group.id, own.name(), 0, {}, {removed}},
          .role = own.self.role,
          .term = {.epoch = term.epoch, .primary = term.primary}};
}

bool reports_removal(const SiteState& other, const Group& own) {
  const Member* const self = own.find(own.site);
  return self != nullptr && std::ranges::count(other.group.removed, self->public_key, &Member::public_key) > 0;
}

void learn(Pairing& own, const SiteState& other) {
  Self& self = own.self;
  if (other.group.id != own.group.id || own.find(other.group.site) == nullptr) return;
  if (other.term.epoch < self.term.epoch) return;
  if (reports_removal(other, own.group)) {
    if (!self.unpaired_by.empty()) return;
    enter_term(own, self.term, Role::fenced);
    self.unpaired_by = other.term.primary;
    return;
  }
  if (other.term.epoch > self.term.epoch) {
    Role role = self.role == Role::primary ? Role::fenced : self.role;
    if (other.term.primary == own.name()) {
      // A site that lacks the complete copy of that switch was restored to a state from before its own promotion.
      const bool is_ready = self.follows() && own.progress.copied.switch_id == other.term.id;
      role = is_ready ? Role::primary : Role::fenced;
    }
    enter_term(own, other.term, role);
    take_members(own.group, other.group);
  }
  if (other.term.id != self.term.id) return;
  const bool lacks_members = other.group.version > own.group.version;
  if (lacks_members) take_members(own.group, other.group);
  if (self.role == Role::primary && (lacks_members || was_set_back(own, other.group.site, other.progress.received))) {
    enter_term(own, self.term, Role::fenced);
    // The store was restored, so its revisions no longer identify the changes that a standby has copied.
    self.led_term.clear();
  }
}

// Only the promotion of another site or the removal of this site fences a node before a commit. Other mismatches may
// come from a stale view: another node of this site may just have stored a promotion, the end of a switch, or a higher
// count of answers. Only a commit can distinguish a stale view from a restored store.
std::optional<Pairing> fenced_by(const SiteState& other, Pairing own) {
  const Self& self = own.self;
  const bool is_replaced =
      other.term.epoch > self.term.epoch && other.term.primary != own.name() && other.term.id != self.switch_id;
  if (self.role == Role::fenced || !(is_replaced || reports_removal(other, own.group))) return std::nullopt;
  learn(own, other);
  return self.role == Role::fenced ? std::optional(std::move(own)) : std::nullopt;
}

void begin_first_term(Pairing& own, const std::string& id) {
  enter_term(own, {1, own.name(), id, id}, Role::primary);
}

void force_promotion(Pairing& own, const std::string& id, std::int64_t now_ms) {
  enter_term(own, {own.self.term.epoch + 1, own.name(), id, id, own.progress.copied, {}, now_ms}, Role::primary);
  own.group.may_lack_names = true;
}

void hand_over(Pairing& own, std::int64_t now_ms) {
  const Self& self = own.self;
  own.progress.copied = {.term = self.term.id, .time_ms = now_ms};
  enter_term(own,
             {self.term.epoch + 1, self.switch_to, self.switch_id, self.timeline, self.term.base, own.progress.sent,
              self.term.forced_ms},
             Role::standby);
}

void adopt_timeline(Pairing& own) {
  if (own.self.role == Role::fenced) own.self.role = Role::joining;
  own.self.timeline = own.self.term.timeline;
  own.self.led_term.clear();
  own.self.is_newcomer = false;
  own.self.backup_ms = 0;
  reset_progress(own.progress);
}

std::string describe_missing_names(const Pairing& pairing) {
  const std::string& primary = pairing.self.term.primary;
  if (pairing.group.may_lack_names) {
    return fmt::format(
        "after a forced promotion, {} may lack repositories of the lost primary; once they are imported or have their "
        "namespaces again, run `hansa sites allow-caches` at {}",
        pairing.name(), primary);
  }
  const Progress& progress = pairing.progress;
  if (!pairing.self.follows() || (progress.error.empty() && !progress.copied.term.empty())) return {};
  return fmt::format(
      "{} has no current copy of its primary {}, and may lack some of the primary's repositories; see `hansa sites "
      "status`",
      pairing.name(), primary);
}

Error refusal_of_changes(const Pairing& pairing) {
  const Self& self = pairing.self;
  const std::string& name = pairing.name();
  if (self.role == Role::primary) {
    return make_error(
        ErrorCode::unavailable, Subject::request,
        fmt::format("{0} takes no changes while it makes {1} the primary; an interrupted switch ends by itself within "
                    "a minute, or run `hansa sites promote` at {0} to cancel it",
                    name, self.switch_to));
  }
  if (self.secret.empty()) {
    return registry::policy_refusal(
        fmt::format("{0} is fenced, because it was restored from a backup; run `hansa sites invite {0}` at the primary "
                    "and `hansa sites join` at {0}, or `hansa sites unpair {0}` if no other site is left",
                    name));
  }
  if (!self.unpaired_by.empty()) {
    return registry::policy_refusal(fmt::format(
        "{0} is fenced, because it is no longer paired with the primary {1}; to make it a standby, run "
        "`hansa sites invite {0}` at {1}, and `hansa sites join` and `hansa sites rejoin` at {0}; to use it "
        "alone, run `hansa sites unpair {0} --force` at {0}",
        name, self.unpaired_by));
  }
  if (pairing.primary() == nullptr) {
    return registry::policy_refusal(fmt::format(
        "{0} is fenced, because its metadata was rolled back and lacks changes that a standby has; run `hansa sites "
        "promote --force` at that standby, and then `hansa sites rejoin` at {0}",
        name));
  }
  const std::string primary = fmt::format("the primary {} ({})", self.term.primary, pairing.primary()->url);
  if (self.follows()) return registry::policy_refusal(name + " is a standby and takes no changes; use " + primary);
  return registry::policy_refusal(fmt::format(
      "{} is fenced until an administrator runs `hansa sites rejoin` on one of its nodes; use {}", name, primary));
}

Error refusal(std::string message) {
  return make_error(ErrorCode::wrong_state, Subject::request, std::move(message));
}

}  // namespace hansa::sites
