// An *entry* is what the sites exchange about one shared record: the value that a primary gave it, and all revocations
// from any site. The stored record follows from the entry. docs/design/sites.md explains the rules.
//
// All functions are pure. Times are Unix milliseconds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "extensions/sites/pairing/pairing.h"
#include "extensions/sites/state/grants.h"

namespace hansa::sites {

// Each of these continues with the key of a shared record.
inline constexpr std::string_view entry_prefix = "site/access/";
inline constexpr std::string_view disabled_prefix = "site/disabled/";    // It is disabled at this site.
inline constexpr std::string_view discarded_prefix = "site/discarded/";  // A change of it did not last.

inline constexpr std::size_t max_recent_versions = 8;
inline constexpr std::size_t max_versions = 24;  // Including the last ones of earlier terms.
// Beyond either limit, the oldest revocations of a source become one that names every_grant.
inline constexpr std::size_t max_revocations = 64;
inline constexpr std::size_t max_revoked_grants = 1024;

struct Version {
  std::string term = {};
  std::uint64_t number = 0;
  std::int64_t time_ms = 0;
  bool operator==(const Version&) const = default;
};

// The source and the time identify a revocation within its entry.
struct Revocation {
  std::string source = {};  // The id of a term, if its primary made the revocation.
  std::int64_t time_ms = 0;
  std::uint64_t epoch = 0;
  Grants grants = {};
  bool known = false;  // Entry::value was written with knowledge of it, so it is not applied again.

  bool is_summary() const { return grants == Grants{every_grant}; }
  bool operator==(const Revocation&) const = default;
};

// Grants of another record that authorized a change.
struct Basis {
  std::string key = {};
  Grants grants = {};
  std::map<std::string, std::int64_t> seen = {};  // The latest revocation of each source that its entry had then.
  bool operator==(const Basis&) const = default;
};

// Says on whose authority some grants of an entry were made.
struct Grantor {
  std::uint64_t epoch = 0;
  std::int64_t time_ms = 0;
  std::string term = {};
  Grants grants = {};
  std::vector<Basis> bases = {};
  bool operator==(const Grantor&) const = default;
};

struct Entry : catalog::RecordBase {
  static const catalog::Codec<Entry> codec;
  std::string key;
  Json value;                           // See shared_part(). Null for a deleted record.
  std::vector<Version> versions;        // Oldest first. Empty if no primary has written the value.
  std::vector<Revocation> revocations;  // Ordered by time and source.
  std::vector<Grantor> grantors;        // Oldest first. Each stays for as long as one of its grants does.

  Shared kind() const { return shared_kind_of(key); }
  // Returns the value without what the revocations that it does not know have ended.
  Json effective() const;
  bool has_unfounded_grant() const;           // Returns true if one of those revocations is from consequences().
  std::set<std::string> authorities() const;  // Returns the keys of all bases.
};

Json entry_json(const Entry& entry);
// Fails with ErrorCode::unsupported if `json` is no entry of a kind that this version shares.
Result<Entry> parse_entry(const Json& json);

// Returns the entry after the primary of `term` has replaced its effective value.
Entry with_change(Entry entry, Json value, const Term& term, std::int64_t now_ms, std::vector<Basis> bases = {});
// Returns `entry` with those of `more` that it lacks, which its value then does not know.
Entry with_revocations(Entry entry, const std::vector<Revocation>& more);
// Returns true if the value of `later` is that of `earlier` or was derived from it.
bool descends_from(const Entry& later, const Entry& earlier);
// Returns true if the primary of `term` once wrote `copy`, but no longer has that change in `original`.
bool shows_roll_back(const Entry& original, const Entry& copy, const Term& term);

Basis basis_in(const Entry& entry, Grants grants);
// Returns the revocations of the grants in `entry` that were made on the authority of `authority` although another site
// had already revoked it. Every site computes the same ones.
std::vector<Revocation> consequences(const Entry& entry, const Entry& authority);

}  // namespace hansa::sites
