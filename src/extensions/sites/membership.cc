#include "extensions/sites/membership.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crypto/base64.h"
#include "base/crypto/digest.h"
#include "base/io/wait.h"
#include "base/strings.h"
#include "extensions/backup/restore_target.h"
#include "extensions/namespaces/directory.h"
#include "extensions/namespaces/records.h"
#include "extensions/sites/state/items.h"
#include "net/cloud/timestamp.h"

namespace hansa::sites {
namespace {

constexpr std::string_view invitation_prefix = "hsi_";
constexpr io::Duration max_ping_time = max_silence / 3;

// The content of an invitation.
struct Offer {
  std::string group;
  Term term;
  Member primary;
  std::string site;
  std::string authorization;
};

void for_fields(Is<Offer> auto& offer, auto field) {
  field("group", offer.group);
  field("term", offer.term);
  field("primary", offer.primary);
  field("site", offer.site);
  field("authorization", offer.authorization);
}

Result<void> check_site_name(const std::string& name) {
  if (!name.empty() && name.size() <= max_site_name_bytes &&
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string::npos) {
    return {};
  }
  return make_error(
      ErrorCode::invalid, Subject::request,
      fmt::format("the name of a site has 1 to {} lower-case letters, digits and hyphens", max_site_name_bytes));
}

Result<Member> checked_member(Member member) {
  HANSA_RETURN_IF_ERROR(check_site_name(member.name));
  HANSA_TRY(member.url, checked_site_url(member.url));
  const std::string& pem = member.authorities;
  if (pem.empty() ||
      (pem.size() <= max_authorities_bytes && pem.contains("BEGIN CERTIFICATE") && !pem.contains("PRIVATE KEY")))
    return member;
  return make_error(ErrorCode::invalid, Subject::request,
                    fmt::format("the authorities (--ca) must be at most {} bytes of PEM certificates, without a key",
                                max_authorities_bytes));
}

Result<Offer> parse_invitation(std::string_view text) {
  text = strings::trim(text);
  const auto json = text.starts_with(invitation_prefix)
                        ? crypto::base64url_decode(text.substr(invitation_prefix.size()))
                        : std::nullopt;
  if (auto offer = decode_fields<Offer>(json.value_or(""), Strictness::complete)) return offer;
  return make_error(ErrorCode::invalid, Subject::request,
                    "the invitation is truncated or invalid; `hansa sites invite` prints one at the primary");
}

// Until a site has joined, another invitation may correct the name and the URL.
Result<void> set_own_address(Pairing& pairing, Member own) {
  const Member* const current = pairing.group.find(pairing.name());
  for (const auto field : {&Member::name, &Member::url, &Member::authorities}) {
    if (current != nullptr && (own.*field).empty()) own.*field = current->*field;
  }
  if (own.name.empty() || own.url.empty())
    return refusal(
        "the first invitation needs the name of this site (--name), and the URL at which others reach it (--url)");
  own.public_key = public_key_of(pairing.self.secret);
  HANSA_TRY(own, checked_member(std::move(own)));
  if (current != nullptr && own == *current) return {};
  if (current != nullptr && pairing.group.members.size() > 1) {
    return refusal(fmt::format(
        "this site is paired as {} at {}; omit --name, --url and --ca, or promote another site and join again",
        current->name, current->url));
  }
  pairing.group.site = pairing.self.term.primary = own.name;
  pairing.group.members = {own};
  return {};
}

// Returns the label of some item of this site, or empty text. Identities do not count, because any login creates one.
Result<std::string> first_item(catalog::Snapshot& view) {
  for (const Shared kind : {Shared::manifest, Shared::name_space, Shared::user, Shared::api_key, Shared::trusted_key}) {
    for (catalog::RecordScan scan(catalog::prefix_of(kind)); !scan.done();) {
      HANSA_TRY(const auto page, scan.next(view));
      for (const meta::KeyValue& stored : page) {
        HANSA_TRY(const Json value, read_value(view, stored.key));
        if (!value.is_null()) return label_of(stored.key);
      }
    }
  }
  return std::string();
}

// Returns a time before which the backup of the last restore was made, or 0 if that is unknown.
Result<std::int64_t> read_backup_time(catalog::Snapshot& view) {
  HANSA_TRY(const auto last, catalog::find_or_default<backup::RestoredFrom>(view, backup::restored_from_key));
  const auto created = cloud::parse_rfc3339(last.record.created);
  return created ? io::unix_ms(*created + std::chrono::seconds(1)) : 0;  // The text has whole seconds.
}

Result<void> check_may_join(const Pairing& own, const Offer& offer, const std::string& item, bool replace) {
  if (own.group.id.empty()) {
    if (item.empty() || replace) return {};
    return refusal(
        "a standby is a copy of its primary, but this site has content of its own, such as the " + item +
        "; a polling rule may have fetched that. Repeat the command with --replace, which closes this site to its "
        "clients, and then run `hansa sites rejoin DIRECTORY`, which exports that content and removes it here");
  }
  if (own.group.id == offer.group && own.name() == offer.site) return {};
  return refusal(
      fmt::format("this site is already paired as {0}; run `hansa sites unpair {0}` here first", own.name()));
}

// Nodes must learn of the index some time before the first namespace arrives (namespaces/directory.h).
io::Task<Result<void>> announce_namespaces(catalog::Catalog& catalog) {
  const auto planner = [](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const bool exists, catalog::has_record(planning.view, namespaces::keys::index));
    if (exists) return catalog::Plan{};
    catalog::Plan plan = catalog::plan_replace(planning, namespaces::keys::index, 0, namespaces::Index{});
    plan.skips_site_guard = true;
    return plan;
  };
  HANSA_CO_TRY(const auto submitted, co_await catalog.submit(planner));
  if (submitted.changed) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(namespaces::wait_for_first_namespace));
  co_return {};
}

// Returns true if the site has no authentication. host/server/shared_rules.h defines this setting and its values.
bool admits_everyone(const ComparedSettings& settings) {
  return settings.contains("http.auth") && settings.at("http.auth") == "none";
}

io::Task<Result<void>> check_address(const Ports& ports, const Pairing& own, const Member& member) {
  const Link joining = link_between(ports, own, member);
  if (const auto reached = co_await io::with_deadline(max_ping_time, joining.call("ping")); !reached) {
    co_return refusal(fmt::format("the primary cannot reach the joining site at {}; check --url and --ca: {}",
                                  member.url, reached.error().message));
  }
  co_return {};
}

// Fails if a registry still accepts the old credential for this name. The joining site has already replaced its key, so
// that registry must be a different one.
io::Task<Result<void>> check_name_is_free(const Ports& ports, const Pairing& own, const Member& member) {
  if (own.find(member.name) == nullptr) co_return {};
  const Link former = link_between(ports, own, *own.find(member.name));
  if (!co_await io::with_deadline(max_ping_time, former.call("ping"))) co_return {};
  co_return refusal(fmt::format(
      "another registry is paired as {0}; invite another name, or first run `hansa sites unpair {0}` at the primary",
      member.name));
}

// Returns false if the name had neither a member nor an invitation.
bool remove_site(Pairing& pairing, const std::string& site) {
  ++pairing.group.version;
  if (const Member* const member = pairing.find(site)) {
    std::vector<Member>& removed = pairing.group.removed;
    if (removed.size() >= max_removed_sites) removed.erase(removed.begin());
    removed.push_back({.name = member->name, .url = member->url, .public_key = member->public_key});
  }
  return std::erase_if(pairing.self.invitations, [&](const Invitation& one) { return one.site == site; }) +
             std::erase_if(pairing.group.members, [&](const Member& one) { return one.name == site; }) >
         0;
}

Result<void> check_settings_of_joining_site(const Ports& ports, const Json& request) {
  ComparedSettings other;
  read_json(json_member(request, "settings"), other, Strictness::lenient);
  const ComparedSettings own = ports.settings();
  if (admits_everyone(other) && !admits_everyone(own))
    return refusal("the joining site has no logins, so anyone could pull from it; give it the primary's http.auth");
  return check_settings(differing_settings(own, other),
                        DifferentSettings{json_flag(request, "allowDifferentSettings")});
}

Result<void> check_may_leave(const Pairing& pairing, bool force) {
  const Self& self = pairing.self;
  if (self.role == Role::primary && pairing.group.members.size() > 1)
    return refusal("this site is the primary of others; promote one of them, or unpair them first");
  // A restored site needs no --force, because the operator chose during the restore which access stays valid.
  const bool was_restored = self.secret.empty();
  if (force || was_restored) return {};
  if (!serves_clients(self.role)) {
    return refusal(
        "this site would admit the users, robots and keys that the primary has revoked; first make it a standby as "
        "`hansa sites status` describes, or add --force and repeat those revocations here");
  }
  if (self.role != Role::primary || pairing.group.removed.empty()) return {};
  return refusal(fmt::format(
      "if this site leaves, it cannot fence {} when that site starts again with outdated users; a primary works alone "
      "without leaving, so add --force only when all unpaired sites are fenced or erased",
      pairing.group.removed.back().name));
}

}  // namespace

io::Task<Result<std::string>> invite_site(const Ports& ports, std::string site, Member own) {
  HANSA_CO_RETURN_IF_ERROR(check_site_name(site));
  Pairing first;
  first.group.id = ports.random.hex(random_id_bytes);
  first.self.secret = ports.random.hex(site_secret_bytes);
  begin_first_term(first, ports.random.hex(random_id_bytes));
  const std::string authorization = credential_prefix + ports.random.hex(site_secret_bytes);
  Offer offer;
  const auto store = [&](Pairing& pairing) -> Result<void> {
    if (pairing.group.id.empty()) pairing = first;
    if (!pairing.self.takes_writes()) return refusal(refusal_of_changes(pairing).message);
    HANSA_RETURN_IF_ERROR(set_own_address(pairing, own));
    if (pairing.name() == site) return refusal("this site is itself named " + site + "; invite another name");
    if (pairing.find(site) == nullptr && pairing.group.members.size() + pairing.self.invitations.size() >= max_sites)
      return refusal(fmt::format("at most {} sites can be paired or invited; unpair one first", max_sites));
    std::vector<Invitation>& open = pairing.self.invitations;
    std::erase_if(open, [&](const Invitation& one) { return one.site == site || one.expires_ms <= ports.now_ms(); });
    open.push_back(
        {site, crypto::sha256_hex(authorization), ports.now_ms() + io::milliseconds_in(invitation_lifetime)});
    offer = {pairing.group.id, pairing.self.term, *pairing.group.find(pairing.name()), site, authorization};
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await change_pairing(ports.catalog, store));
  co_return std::string(invitation_prefix) + crypto::base64url_encode(encode_fields(offer));
}

io::Task<Result<void>> join_sites(const Ports& ports, std::string invitation, Member own, JoinOptions options) {
  HANSA_CO_TRY(const Offer offer, parse_invitation(invitation));
  Pairing fenced;
  fenced.self.secret = ports.random.hex(site_secret_bytes);
  fenced.self.term = offer.term;
  HANSA_CO_TRY(own, checked_member({offer.site, own.url, own.authorities, public_key_of(fenced.self.secret)}));
  fenced.group = {{}, offer.group, own.name, 0, {offer.primary, own}};
  HANSA_CO_TRY(std::string item, co_await ports.catalog.read(catalog::Freshness::current, io::Pool::query, first_item));
  HANSA_CO_TRY(const std::int64_t backup_ms, ports.catalog.read(read_backup_time));

  // The pairing is stored first, so that the primary can check with the new credential that the URL leads here.
  Pairing former;
  const auto begin = [&](Pairing& pairing) {
    former = std::exchange(pairing, fenced);
    pairing.self.led_term = former.self.led_term;  // The rejoin needs these two to tell which images were sent.
    pairing.progress.last_sent = former.progress.last_sent;
    pairing.self.is_newcomer = former.group.id.empty() || former.self.is_newcomer;
    const bool was_restored = !former.group.id.empty() && former.self.secret.empty();
    pairing.self.backup_ms = was_restored ? backup_ms : former.self.backup_ms;
    return check_may_join(former, offer, item, options.replace);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await change_pairing(ports.catalog, begin));
  const Link primary{&ports, offer.primary, offer.authorization};
  const bool was_ready = former.group.id.empty() || serves_clients(former.self.role);
  Json request = {{"member", json_of(own)},
                  {"settings", ports.settings()},
                  {"allowDifferentSettings", options.settings == DifferentSettings::allow},
                  {"ready", was_ready}};
  const auto admitted = co_await primary.ask<SiteState>("join", std::move(request));
  if (admitted) {
    HANSA_CO_RETURN_IF_ERROR(co_await announce_namespaces(ports.catalog));
    HANSA_CO_TRY(item, co_await ports.catalog.read(catalog::Freshness::current, io::Pool::query, first_item));
  }
  const auto end = [&](Pairing& pairing) -> Result<void> {
    if (pairing.self.secret != fenced.self.secret) return refusal("the pairing of this site was changed meanwhile");
    if (!admitted) pairing = former;
    if (admitted) learn(pairing, *admitted);
    if (admitted && item.empty()) adopt_timeline(pairing);
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::uncancelled(change_pairing(ports.catalog, end)));
  if (admitted) co_return {};
  co_return refusal(fmt::format("failed to join the primary at {}: {}", offer.primary.url, admitted.error().message));
}

std::string invited_site(const Pairing& pairing, std::string_view authorization, std::int64_t now_ms) {
  for (const Invitation& one : pairing.self.invitations) {
    if (one.hash == crypto::sha256_hex(authorization) && now_ms < one.expires_ms) return one.site;
  }
  return {};
}

io::Task<Result<void>> admit_site(const Ports& ports, std::string authorization, Json request) {
  HANSA_CO_TRY(Member member, parse_message<Member>(json_member(request, "member")));
  HANSA_CO_TRY(member, checked_member(std::move(member)));
  const auto admit = [&](Pairing& pairing) -> Result<void> {
    if (invited_site(pairing, authorization, ports.now_ms()) != member.name)
      return refusal("the invitation is used or has expired; run `hansa sites invite` again");
    remove_site(pairing, member.name);
    pairing.group.members.push_back(member);
    return {};
  };
  HANSA_CO_TRY(const Pairing own, ports.catalog.read(require_pairing));
  Pairing trial = own;
  HANSA_CO_RETURN_IF_ERROR(admit(trial));
  HANSA_CO_RETURN_IF_ERROR(check_settings_of_joining_site(ports, request));
  // Check the URL only if the joining site is ready, because a load balancer forwards no requests otherwise. For other
  // sites, the status reports a wrong URL later.
  if (json_flag(request, "ready")) HANSA_CO_RETURN_IF_ERROR(co_await check_address(ports, own, member));
  HANSA_CO_RETURN_IF_ERROR(co_await check_name_is_free(ports, own, member));
  HANSA_CO_RETURN_IF_ERROR(co_await change_pairing(ports.catalog, admit));
  ports.log.info("paired a site", {{"peer", member.name}, {"url", member.url}});
  co_return {};
}

io::Task<Result<void>> unpair_site(const Ports& ports, std::string site, bool force) {
  co_return co_await change_pairing(ports.catalog, [&](Pairing& pairing) -> Result<void> {
    if (pairing.group.id.empty()) return refusal("this site is not paired");
    if (site == pairing.name()) {
      HANSA_RETURN_IF_ERROR(check_may_leave(pairing, force));
      pairing = {};
      return {};
    }
    if (!pairing.self.takes_writes()) return refusal(refusal_of_changes(pairing).message);
    if (!remove_site(pairing, site)) return refusal("no paired site has this name; see `hansa sites status`");
    return {};
  });
}

}  // namespace hansa::sites
