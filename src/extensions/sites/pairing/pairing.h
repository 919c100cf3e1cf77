// The records that say which sites are paired, which of them is the primary, and how they prove their names to each
// other (docs/design/sites.md).
//
// Thread safety: the functions keep no state. The errors and the thread rule of catalog/query/record_reads.h apply.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json_fields.h"
#include "catalog/query/record_reads.h"
#include "catalog/records/records.h"

namespace hansa::sites {

inline constexpr std::uint32_t sites_format = 4;  // A node of an earlier format would change access at a secondary.
inline constexpr std::size_t max_sites = 16;
inline constexpr std::size_t max_past_terms = 1000;
inline constexpr std::size_t max_ended_credentials = 1000;
inline constexpr std::string_view group_key = "site/group";
inline constexpr std::string_view self_key = "site/self";
inline constexpr std::string_view site_user_prefix = "site/";  // The user name of a site continues with its name.
inline constexpr std::string_view site_password_prefix = "hss_";

struct Member {
  std::string name = {};
  std::string url = {};          // Without a final slash. It is https unless the host is a loopback address.
  std::string authorities = {};  // PEM certificates that are trusted for `url`, besides those of the system.
  std::string public_key = {};   // X25519 (RFC 7748), in base64url. A site gets a new one whenever it joins.
  bool operator==(const Member&) const = default;
};

// The time for which one site is the primary. Two promotions that do not know of each other may have the same epoch.
struct Term {
  std::uint64_t epoch = 0;
  std::string primary = {};
  std::string id = {};  // Random.
  bool operator==(const Term&) const = default;
};

// What the paired sites tell each other about their pairing.
struct Group : catalog::RecordBase {
  static const catalog::Codec<Group> codec;
  std::string id;
  std::string site;  // The name of the site that stores or sends this record.
  Term term;
  std::vector<std::string> past;   // The ids of the terms that a promotion has replaced, oldest first.
  std::vector<Term> rivals;        // The other terms that no promotion has replaced.
  std::uint64_t joins = 0;         // Counts the sites that have joined, and so orders the lists of members of a term.
  std::vector<Member> members;     // Including this site.
  std::vector<std::string> ended;  // The public keys of the sites that were unpaired.

  const Member* find(std::string_view name) const;  // Returns null if there is no such member.
};

struct Invitation {
  std::string site = {};
  std::string hash = {};  // The SHA-256 of its secret, in hexadecimal.
  std::int64_t expires_ms = 0;
};

// What a site keeps to itself. No backup has this record, so a restored copy cannot act as the site.
struct Self : catalog::RecordBase {
  static const catalog::Codec<Self> codec;
  std::string secret;          // The private key is derived from it.
  std::int64_t copied_ms = 0;  // A time at which the site had all access of the primary, or 0 before the first.
  bool rolled_back = false;    // Another site has changes of this primary that its own store has lost.
  bool replaces = false;       // The namespaces of the first copy may take over repositories (`join --replace`).
  std::vector<Invitation> invitations;
};

struct Pairing {
  Group group;
  Self self;

  const std::string& name() const { return group.site; }
  bool has_credential() const { return !self.secret.empty(); }
  bool is_restored() const { return !has_credential() || self.rolled_back; }
  bool is_primary() const { return group.term.primary == name() && !is_restored(); }
  // Returns false until all namespaces, users and robots of the primary have arrived once.
  bool has_copy() const { return self.copied_ms != 0; }

  std::vector<Member> peers() const;  // Returns the other sites.
  // These return another site, or null.
  const Member* find(std::string_view site) const { return site == name() ? nullptr : group.find(site); }
  const Member* find_by_url(std::string_view url) const;

  // Returns the password with which this site logs in at `peer`, or an empty string without a credential. It is valid
  // only there, so no site can use a password that it has received. Each of these takes about 0.1 ms.
  std::string password_for(const Member& peer) const;
  bool accepts(std::string_view site, std::string_view password) const;
};

// Returns nullopt if this site is not paired.
Result<std::optional<Pairing>> read_pairing(meta::Snapshot& view);

// Returns the Member::public_key for a Self::secret.
std::string public_key_of(std::string_view secret);

void for_fields(Is<Member> auto& member, auto field) {
  field.required("name", member.name);
  field.required("url", member.url);
  field.sparse("authorities", member.authorities);
  field.required("key", member.public_key);
}

auto for_items(Is<Term> auto& term) {
  return std::tie(term.epoch, term.primary, term.id);
}

void for_fields(Is<Group> auto& group, auto field) {
  field.required("id", group.id);
  field.required("site", group.site);
  field.required("term", group.term);
  field.sparse("past", group.past);
  field.sparse("rivals", group.rivals);
  field("joins", group.joins);
  field("members", group.members);
  field.sparse("ended", group.ended);
}

}  // namespace hansa::sites
