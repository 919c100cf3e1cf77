#include "extensions/sites/state/terms.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crypto/digest.h"

namespace hansa::sites {
namespace {

// Keeps the last `limit` items of the sorted union.
void unite(std::vector<std::string>& items, const std::vector<std::string>& more, std::size_t limit) {
  items.insert(items.end(), more.begin(), more.end());
  std::ranges::sort(items);
  items.erase(std::ranges::unique(items).begin(), items.end());
  if (items.size() > limit) items.erase(items.begin(), items.end() - static_cast<std::ptrdiff_t>(limit));
}

// Returns the terms that no promotion has replaced, beginning with that of `own` and then that of `other`.
std::vector<Term> current_terms(const Group& own, const Group& other) {
  std::vector<Term> terms;
  for (const std::vector<Term>& list : {{own.term, other.term}, own.rivals, other.rivals}) {
    for (const Term& term : list) {
      const bool is_new = std::ranges::count(own.past, term.id) == 0 && std::ranges::count(terms, term) == 0;
      if (is_new && terms.size() < max_sites) terms.push_back(term);
    }
  }
  return terms;
}

bool has_ended(const Group& group, const Member& member) {
  return member.name != group.site && std::ranges::count(group.ended, member.public_key) > 0;
}

void take_members(Group& group, const Group& other) {
  group.joins = other.joins;
  for (const Member& member : other.members) {
    if (member.name == group.site || has_ended(group, member)) continue;
    std::erase_if(group.members, [&](const Member& one) { return one.name == member.name; });
    if (group.members.size() < max_sites) group.members.push_back(member);
  }
  std::ranges::sort(group.members, {}, &Member::name);
}

}  // namespace

Pairing with_news(Pairing own, const Group& other) {
  Group& group = own.group;
  unite(group.past, other.past, max_past_terms);
  unite(group.ended, other.ended, max_ended_credentials);
  std::erase_if(group.members, [&](const Member& member) { return has_ended(group, member); });
  const std::vector<Term> terms = current_terms(group, other);
  if (terms.empty()) return own;
  const bool is_new_term = std::exchange(group.term, terms.front()) != terms.front();
  group.rivals.assign(terms.begin() + 1, terms.end());
  const bool has_more_joins = other.term == group.term && other.joins > group.joins;
  if (group.term.primary == group.site) {
    // Only this site can have begun its term or admitted a site in it.
    own.self.rolled_back = own.self.rolled_back || is_new_term || has_more_joins;
  } else if (is_new_term) {
    own.self.invitations.clear();
    if (std::exchange(own.self.rolled_back, false)) own.self.copied_ms = 0;
  }
  if (is_new_term || (has_more_joins && (other.site == group.term.primary || own.self.rolled_back)))
    take_members(group, other);
  if (is_new_term && other.term != group.term) group.joins = 0;
  return own;
}

Pairing promoted(Pairing own, std::string_view nonce) {
  Group& group = own.group;
  if (!group.term.id.empty()) group.rivals.push_back(group.term);
  std::uint64_t epoch = 1;
  for (const Term& replaced : std::exchange(group.rivals, {})) {
    epoch = std::max(epoch, replaced.epoch + 1);
    unite(group.past, {replaced.id}, max_past_terms);
  }
  group.term = {epoch, group.site, fmt::format("{:06}-{}", epoch, nonce)};  // The ids sort by their epochs.
  own.self.rolled_back = own.self.replaces = false;
  return own;
}

Group without_member(Group group, std::string_view name) {
  if (const Member* const member = group.find(name)) unite(group.ended, {member->public_key}, max_ended_credentials);
  std::erase_if(group.members, [name](const Member& member) { return member.name == name; });
  return group;
}

std::string fingerprint_of(Group group) {
  group.site.clear();
  group.members.clear();  // They change only together with `term`, `joins` or `ended`.
  return crypto::sha256_hex(encode_fields(group));
}

Error not_the_primary(const Pairing& pairing) {
  const std::string& name = pairing.group.term.primary;
  const Member* const primary = pairing.find(name);
  std::string message = fmt::format(
      "this site is a secondary; change access at the primary {} ({}), or run `hansa sites promote` here if it is lost",
      name, primary != nullptr ? primary->url : "not paired with this site");
  if (!pairing.has_credential()) {
    message = fmt::format(
        "this site was restored from a backup, so its access may be outdated; promote another site if none is the "
        "primary, run `hansa sites invite {0}` there and `hansa sites join` here; if no other site is left, run "
        "`hansa sites unpair {0}`",
        pairing.name());
  } else if (pairing.self.rolled_back) {
    message =
        "this primary was restored, and lacks changes of access that a secondary has; run `hansa sites promote` there";
  }
  return make_error(ErrorCode::wrong_state, Subject::request, std::move(message));
}

}  // namespace hansa::sites
