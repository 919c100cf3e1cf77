// The records that say which sites are paired, what role this site has, and how far the copy has come
// (docs/design/sites.md). Times are Unix milliseconds.
//
// Thread safety: the functions keep no state. The errors and the thread rule of catalog/query/record_reads.h apply.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json_fields.h"
#include "catalog/catalog.h"
#include "catalog/records/key_names.h"

namespace hansa::sites {

inline constexpr std::size_t max_sites = 16;
inline constexpr std::size_t max_removed_sites = 32;  // The oldest entry of Group::removed is dropped beyond it.
inline constexpr std::size_t random_id_bytes = 8;
inline constexpr std::size_t site_secret_bytes = 32;
inline constexpr std::string_view group_key = catalog::key_name::site_members;
inline constexpr std::string_view self_key = catalog::key_name::site_role;
inline constexpr std::string_view progress_key = catalog::key_name::site_progress;

struct Member {
  std::string name = {};
  std::string url = {};          // Without a final slash. It is https unless the host is a loopback address.
  std::string authorities = {};  // PEM certificates that are trusted for `url`, besides those of the system.
  std::string public_key = {};   // X25519 (RFC 7748), in base64url. A site gets a new one whenever it joins.
  bool operator==(const Member&) const = default;
};

struct Group : catalog::RecordBase {
  static const catalog::Codec<Group> codec;
  std::string id;
  std::string site;             // The name of the site that stores or sends this record.
  std::uint64_t version = 0;    // Counts the changes of the fields below, which only a primary makes.
  std::vector<Member> members;  // Including this site.
  // The sites that were unpaired or replaced, oldest first. Their keys are kept only to recognize such a site when it
  // reconnects, and to notify it of its removal.
  std::vector<Member> removed = {};
  // True from a forced promotion until the operator runs `hansa sites allow-caches`. The lost primary may have hosted
  // repositories that were never replicated, and a cache must not serve an upstream's images under their names.
  bool may_lack_names = false;

  const Member* find(std::string_view name) const;  // Returns null if there is no such member.
};

// A primary counts the answers in which it has sent changes to each standby, and stores the count before it answers.
// A standby that has received a higher count therefore proves that the primary's store was restored to an older state.
using Serials = std::map<std::string, std::uint64_t>;

// The state of a primary that a standby has copied completely.
struct CopyPoint {
  std::string term = {};        // The id of the primary's term. It is empty before the first complete copy.
  meta::Revision revision = 0;  // In the primary's store.
  std::int64_t time_ms = 0;     // By the standby's clock.
  std::string switch_id = {};   // The Self::switch_id that the primary had then.
};

// The period in which one site is the primary. Two independent forced promotions may produce the same epoch.
struct Term {
  std::uint64_t epoch = 0;
  std::string primary = {};
  std::string id = {};  // Random.
  // A *timeline* is a series of terms connected by planned switches, which lose no writes. A forced promotion begins a
  // new timeline, and `base` is the state that the promoted site had copied by then.
  std::string timeline = {};
  CopyPoint base = {};
  Serials serials = {};        // After a planned switch, those of the former primary.
  std::int64_t forced_ms = 0;  // When the timeline began, by the clock of the promoted site. It is 0 for the first.
};

enum class Role : std::uint8_t {
  fenced,   // The site may have changes that the primary lacks. It refuses writes and serves only local commands.
  joining,  // The site replicates, but serves only local commands until it has stored the primary's revocations.
  standby,
  primary,
};

struct Invitation {
  std::string site = {};
  std::string hash = {};  // The SHA-256 of its Authorization field, in hexadecimal.
  std::int64_t expires_ms = 0;
};

// This site's key and role. No backup has this record, so a restored copy is fenced and cannot act as the site.
struct Self : catalog::RecordBase {
  static const catalog::Codec<Self> codec;
  std::string secret;  // The private key is derived from it.
  Role role = Role::fenced;
  Term term;             // The one with the highest epoch that this site has seen.
  std::string timeline;  // The timeline of this site's content. A standby follows only a term with the same one.
  // While a primary has stopped taking writes for a planned switch: its successor, and the id of the next term.
  std::string switch_to;
  std::string switch_id;
  std::string led_term;            // The id of the last term in which this site was the primary.
  meta::Revision promoted_at = 0;  // The revision of this site's store at which that term began.
  std::vector<Invitation> invitations;
  std::string unpaired_by;   // The primary that has unpaired this site, which is then fenced. Otherwise it is empty.
  bool is_newcomer = false;  // The site has joined with content of its own, and has not rejoined yet.
  // If the site has joined after a restore and has not rejoined yet, the time before which its backup was made.
  std::int64_t backup_ms = 0;

  bool takes_writes() const { return role == Role::primary && switch_id.empty(); }
  bool follows() const { return role == Role::standby || role == Role::joining; }
};

// The primary's revision when it last sent changes to a standby. This is an upper bound for CopyPoint::revision, which
// alone is unreliable because a restored or rebuilt store reuses revision numbers for other commits.
struct SentPoint {
  meta::Revision revision = 0;
  meta::Revision paired_at = 0;  // The revision that created the Group record. A rebuilt store has another.
};

// The state of the copying. It changes often, so it is not part of Self, which every commit at a primary compares.
struct Progress : catalog::RecordBase {
  static const catalog::Codec<Progress> codec;
  Serials sent;                // Used by a primary. The next four fields are used by a standby.
  std::uint64_t received = 0;  // See Serials.
  CopyPoint copied;
  std::uint64_t pending = 0;  // Changes that are known and not yet stored.
  std::string error;
  std::uint64_t lost_blobs = 0;                // In any role. See BlobRepair.
  std::map<std::string, SentPoint> last_sent;  // By standby, in the term Self::led_term.
};

struct Pairing {
  Group group;  // Its id is empty if the site is not paired.
  Self self;
  Progress progress;

  const std::string& name() const { return group.site; }
  // These return another site, or null.
  const Member* find(std::string_view site) const { return site == name() ? nullptr : group.find(site); }
  const Member* primary() const { return find(self.term.primary); }
};

// Returns nullopt if this site is not paired.
Result<std::optional<Pairing>> read_pairing(meta::Snapshot& view);
// Like read_pairing(), but fails with ErrorCode::wrong_state if this site is not paired.
Result<Pairing> require_pairing(meta::Snapshot& view);

// Applies `change` to the pairing and stores the result, or unpairs the site if the group id is then empty. The rules
// for planners apply to `change`. Fails like catalog::Catalog::submit(). On success, the view contains the result.
using PairingChange = std::function<Result<void>(Pairing&)>;
io::Task<Result<void>> change_pairing(catalog::Catalog& catalog, PairingChange change);

// Returns the Member::public_key for a Self::secret.
std::string public_key_of(std::string_view secret);
// Returns the secret that only this site and `peer` can compute, or empty text if a key is missing. It takes 0.1 ms.
std::string shared_secret(const Self& self, const Member& peer);

void for_fields(Is<Member> auto& member, auto field) {
  field.required("name", member.name);
  field.required("url", member.url);
  field.sparse("authorities", member.authorities);
  field.required("key", member.public_key);
}

void for_fields(Is<Group> auto& group, auto field) {
  field.required("id", group.id);
  field.required("site", group.site);
  field("version", group.version);
  field("members", group.members);
  field.sparse("removed", group.removed);
  field.sparse("mayLackNames", group.may_lack_names);
}

auto for_items(Is<CopyPoint> auto& point) {
  return std::tie(point.term, point.revision, point.time_ms, point.switch_id);
}

auto for_items(Is<Term> auto& term) {
  return std::tie(term.epoch, term.primary, term.id, term.timeline, term.base, term.serials, term.forced_ms);
}

auto for_items(Is<SentPoint> auto& point) {
  return std::tie(point.revision, point.paired_at);
}

void for_fields(Is<Progress> auto& progress, auto field) {
  field.sparse("sent", progress.sent);
  field("received", progress.received);
  field("copied", progress.copied);
  field.sparse("pending", progress.pending);
  field.sparse("error", progress.error);
  field.sparse("lostBlobs", progress.lost_blobs);
  field.sparse("lastSent", progress.last_sent);
}

}  // namespace hansa::sites
