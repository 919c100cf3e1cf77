#include "extensions/sites/state/entry.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/crypto/digest.h"
#include "base/mutant.h"
#include "catalog/records/record_json.h"

namespace hansa::sites {

auto for_items(Is<Version> auto& version) {
  return std::tie(version.term, version.number, version.time_ms);
}

auto for_items(Is<Revocation> auto& revocation) {
  return std::tie(revocation.source, revocation.time_ms, revocation.epoch, revocation.grants, revocation.known);
}

auto for_items(Is<Basis> auto& basis) {
  return std::tie(basis.key, basis.grants, basis.seen);
}

auto for_items(Is<Grantor> auto& grantor) {
  return std::tie(grantor.epoch, grantor.time_ms, grantor.term, grantor.grants, grantor.bases);
}

void for_fields(Is<Entry> auto& entry, auto field) {
  field.required("key", entry.key);
  field("value", entry.value);
  field.sparse("versions", entry.versions);
  field.sparse("revocations", entry.revocations);
  field.sparse("grantors", entry.grantors);
}

constinit const catalog::Codec<Entry> Entry::codec = catalog::json::codec<Entry>("shared access");

namespace {

constexpr std::size_t derived_source_digits = 16;

bool lists(const Grants& grants, const std::string& grant) {
  return std::ranges::find(grants, grant) != grants.end();
}

bool summarizes(const Revocation& summary, const Revocation& one) {
  return summary.is_summary() && summary.source == one.source && summary.time_ms > one.time_ms;
}

void add_version(std::vector<Version>& versions, const Term& term, std::int64_t time_ms) {
  versions.push_back({term.id, versions.empty() ? 1 : versions.back().number + 1, time_ms});
  if (versions.size() <= max_recent_versions) return;
  const auto leaving = versions.end() - max_recent_versions - 1;
  if (leaving->term == std::next(leaving)->term) versions.erase(leaving);
  if (versions.size() > max_versions) versions.erase(versions.begin());
}

// A site whose value does not know a summary loses all grants of the record, so no revocation is ever forgotten.
void summarize_oldest(std::vector<Revocation>& revocations) {
  while (true) {
    std::size_t count = 0;
    std::size_t grants = 0;
    for (const Revocation& one : revocations) {
      count += one.is_summary() ? 0U : 1U;
      grants += one.is_summary() ? 0U : one.grants.size();
    }
    if (count <= max_revocations && grants <= max_revoked_grants) return;
    const auto oldest = std::ranges::find_if_not(revocations, &Revocation::is_summary);
    oldest->grants = {every_grant};
    std::erase_if(revocations, [summary = *oldest](const Revocation& one) { return summarizes(summary, one); });
  }
}

// A namespace as such gives no access, and a new stamp only ends keys.
Grants attributed_grants(Shared kind, const Json& before, const Json& after) {
  Grants made = lost_grants(kind, after, before);
  std::erase(made, "keys");
  if (kind != Shared::name_space) return lists(made, whole_record) ? Grants{whole_record} : made;
  std::erase(made, whole_record);
  if (before.is_null()) std::erase(made, "enabled");
  return made;
}

// The primary applies its own revocations at once, so its grantors need not differ by those that they have seen.
std::pair<std::string, std::vector<Basis>> authority_of(Grantor grantor) {
  for (Basis& basis : grantor.bases) basis.seen.erase(grantor.term);
  return {std::move(grantor.term), std::move(grantor.bases)};
}

void add_grantor(std::vector<Grantor>& grantors, Grantor latest, const Grants& ended) {
  const Grants made = latest.grants;
  for (Grantor& earlier : grantors) {
    std::erase_if(earlier.grants, [&](const std::string& grant) {
      return std::ranges::any_of(ended, [&](const auto& one) { return ends_with_grant(grant, one); }) ||
             lists(made, grant);
    });
    if (made.empty() || authority_of(earlier) != authority_of(latest)) continue;
    std::ranges::move(std::exchange(earlier.grants, {}), std::back_inserter(latest.grants));
  }
  grantors.push_back(std::move(latest));
  std::erase_if(grantors, [](const Grantor& one) { return one.grants.empty() || one.bases.empty(); });
}

bool ends_basis(const Revocation& revocation, const Basis& basis) {
  const auto seen = basis.seen.find(revocation.source);
  if (seen != basis.seen.end() && seen->second >= revocation.time_ms) return false;
  if (revocation.is_summary()) return !revocation.known;
  return std::ranges::any_of(revocation.grants, [&](const std::string& grant) { return lists(basis.grants, grant); });
}

// Only within one epoch do the clocks of two sites decide.
bool precedes(const Revocation& revocation, const Grantor& grantor) {
  return revocation.source != grantor.term &&
         std::pair(revocation.epoch, revocation.time_ms) <= std::pair(grantor.epoch, grantor.time_ms);
}

}  // namespace

Json Entry::effective() const {
  Json rest = value;
  for (const Revocation& one : revocations) {
    if (one.known || mutant(Mutant::site_forgets_revocation)) continue;
    rest = without_grants(kind(), std::move(rest), one.grants, one.time_ms);
  }
  return rest;
}

std::set<std::string> Entry::authorities() const {
  std::set<std::string> keys;
  for (const Grantor& grantor : grantors) {
    for (const Basis& basis : grantor.bases) keys.insert(basis.key);
  }
  return keys;
}

bool Entry::has_unfounded_grant() const {
  return std::ranges::any_of(revocations, [](const Revocation& one) { return one.epoch == 0 && !one.known; });
}

Json entry_json(const Entry& entry) {
  return json_of(entry);
}

Result<Entry> parse_entry(const Json& json) {
  Entry entry;
  if (!read_fields(json, entry, Strictness::typed) || entry.kind() == Shared::no || name_in(entry.key).empty()) {
    return make_error(ErrorCode::unsupported, "it sent a record that this version does not share; upgrade this site");
  }
  // The rules rely on the shape that shared_part() produces.
  entry.value = shared_part(entry.kind(), std::move(entry.value));
  return entry;
}

Entry with_change(Entry entry, Json value, const Term& term, std::int64_t now_ms, std::vector<Basis> bases) {
  const Shared kind = entry.kind();
  const Json before = entry.effective();
  std::int64_t time_ms = now_ms;
  if (!entry.revocations.empty()) time_ms = std::max(time_ms, entry.revocations.back().time_ms + 1);
  Grants revoked = revoked_grants(kind, before, value);
  Grants ended = revoked;
  std::ranges::move(revoked_grants(kind, entry.value, before), std::back_inserter(ended));
  add_grantor(entry.grantors, {term.epoch, time_ms, term.id, attributed_grants(kind, before, value), std::move(bases)},
              ended);
  if (!revoked.empty()) entry.revocations.push_back({term.id, time_ms, term.epoch, std::move(revoked)});
  for (Revocation& one : entry.revocations) one.known = true;
  summarize_oldest(entry.revocations);
  add_version(entry.versions, term, time_ms);
  entry.value = std::move(value);
  return entry;
}

Entry with_revocations(Entry entry, const std::vector<Revocation>& more) {
  std::vector<Revocation>& all = entry.revocations;
  const auto identity = [](const Revocation& one) { return std::tie(one.time_ms, one.source); };
  for (Revocation added : more) {
    if (std::ranges::any_of(all, [&](const Revocation& one) { return summarizes(one, added); })) continue;
    const auto same = std::ranges::find(all, identity(added), identity);
    if (same != all.end() && !added.is_summary()) continue;
    added.known = same != all.end() && same->known;
    std::erase_if(all,
                  [&](const Revocation& one) { return identity(one) == identity(added) || summarizes(added, one); });
    all.push_back(std::move(added));
  }
  std::ranges::sort(all, {}, identity);
  return entry;
}

bool descends_from(const Entry& later, const Entry& earlier) {
  if (earlier.versions.empty()) return earlier.value.is_null();
  const Version& last = earlier.versions.back();
  const auto oldest = std::ranges::find(later.versions, last.term, &Version::term);
  if (oldest == later.versions.end()) return false;
  return oldest->number > last.number || std::ranges::count(later.versions, last) > 0;
}

bool shows_roll_back(const Entry& original, const Entry& copy, const Term& term) {
  return !copy.versions.empty() && copy.versions.back().term == term.id && !descends_from(original, copy);
}

Basis basis_in(const Entry& entry, Grants grants) {
  Basis basis{entry.key, std::move(grants)};
  for (const Revocation& one : entry.revocations) basis.seen[one.source] = one.time_ms;
  return basis;
}

std::vector<Revocation> consequences(const Entry& entry, const Entry& authority) {
  // As at a single site, the revocation of a key ends the keys that it has created at any time.
  const bool is_child_key = entry.kind() == Shared::api_key && authority.kind() == Shared::api_key;
  std::vector<Revocation> derived;
  for (const Grantor& grantor : entry.grantors) {
    const auto basis = std::ranges::find(grantor.bases, authority.key, &Basis::key);
    if (basis == grantor.bases.end()) continue;
    // The source does not depend on the cause, so that grants which authorize each other cause no endless series.
    const std::string source = crypto::sha256_hex(format_json(json_of(grantor))).substr(0, derived_source_digits);
    const auto is_cause = [&](const Revocation& one) {
      // A robot that outlived its namespace would have its role in the next one of that name.
      const bool ends_namespace = authority.kind() == Shared::name_space && lists(one.grants, whole_record);
      return ends_basis(one, *basis) && (is_child_key || ends_namespace || precedes(one, grantor));
    };
    if (std::ranges::any_of(authority.revocations, is_cause))
      derived.push_back({source, grantor.time_ms, 0, grantor.grants});  // Epoch 0 precedes every use of these grants.
  }
  return derived;
}

}  // namespace hansa::sites
