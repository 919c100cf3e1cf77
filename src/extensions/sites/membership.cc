#include "extensions/sites/membership.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/crypto/base64.h"
#include "base/crypto/digest.h"
#include "base/io/wait.h"
#include "base/strings.h"
#include "catalog/plan/format_plan.h"
#include "extensions/namespaces/directory.h"
#include "extensions/namespaces/records.h"
#include "extensions/sites/state/plans.h"
#include "extensions/sites/state/terms.h"

namespace hansa::sites {
namespace {

constexpr std::string_view invitation_prefix = "hsi_";
constexpr io::Duration unknown_join_interval = std::chrono::seconds(1);
constexpr std::size_t site_secret_bytes = 32;
constexpr std::size_t max_named_collisions = 50;  // Of each kind.

// The content of an invitation.
struct Offer {
  std::string group;
  std::uint64_t epoch = 0;
  Member primary;
  std::string site;
  std::string secret;
};

void for_fields(Is<Offer> auto& offer, auto field) {
  field("group", offer.group);
  field("epoch", offer.epoch);
  field("primary", offer.primary);
  field("site", offer.site);
  field("secret", offer.secret);
}

Error refusal(std::string message) {
  return make_error(ErrorCode::wrong_state, Subject::request, std::move(message));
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

Result<void> check_sites_format(catalog::Snapshot& view) {
  HANSA_TRY(const std::uint32_t format, catalog::format_of(view));
  if (format >= sites_format) return {};
  return refusal(
      fmt::format("this site has format {}, and pairing needs format {}; upgrade all its nodes and run "
                  "`hansa cluster raise-format`",
                  format, sites_format));
}

// Nodes must learn of the index some time before the first namespace arrives (namespaces/directory.h).
Result<void> announce_namespaces(AccessEdit& edit) {
  const std::string key(namespaces::keys::index);
  HANSA_TRY(const auto index, edit.get_record<namespaces::Index>(key));
  return edit.put_record(key, index);
}

io::Task<Result<bool>> submit_edit(catalog::Catalog& catalog, std::function<Result<void>(AccessEdit&)> change) {
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    AccessEdit edit(planning);
    HANSA_RETURN_IF_ERROR(change(edit));
    return edit.finish();
  };
  HANSA_CO_TRY(const auto submitted, co_await catalog.submit(std::move(planner), catalog::Weight::heavy));
  co_return submitted.changed;
}

// The entries of an unpaired site become outdated, so they must be gone before it is paired again.
io::Task<Result<void>> remove_former_pairing(catalog::Catalog& catalog) {
  const auto remove_some = [](AccessEdit& edit) -> Result<void> {
    HANSA_TRY(const auto pairing, edit.pairing());
    if (pairing) return {};
    HANSA_TRY(const auto page, edit.planning().view.range("site/", "", catalog::records_per_scan_page));
    for (const meta::KeyValue& stored : page) HANSA_RETURN_IF_ERROR(edit.put(stored.key, nullptr));
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  for (bool changed = true; changed;) {
    HANSA_CO_TRY(changed, co_await submit_edit(catalog, remove_some));
  }
  co_return {};
}

// Until a site has joined, another invitation may correct the name and the URL.
Result<void> become_primary(AccessEdit& edit, const std::string& invited, Member own, Pairing fresh) {
  HANSA_RETURN_IF_ERROR(check_sites_format(edit.planning().view));
  HANSA_TRY(const auto stored, edit.pairing());
  if (stored && !stored->is_primary()) return not_the_primary(*stored);
  if (stored && !stored->group.rivals.empty()) return refusal("two sites are the primary; see `hansa sites status`");
  const Member* const current = stored ? stored->group.find(stored->name()) : nullptr;
  for (const auto field : {&Member::name, &Member::url, &Member::authorities}) {
    if (current != nullptr && (own.*field).empty()) own.*field = current->*field;
  }
  if (own.name.empty() || own.url.empty())
    return refusal(
        "the first invitation needs the name of this site (--name), and the URL at which others reach it (--url)");
  if (own.name == invited) return refusal("this site is itself named " + invited + "; invite another name");
  Pairing pairing = stored.value_or(std::move(fresh));
  own.public_key = public_key_of(pairing.self.secret);
  HANSA_TRY(own, checked_member(std::move(own)));
  if (current != nullptr && own == *current) return {};
  if (current != nullptr && !pairing.peers().empty()) {
    return refusal(fmt::format(
        "this site is paired as {} at {}; omit --name, --url and --ca, or promote another site and join again",
        current->name, current->url));
  }
  pairing.group.site = pairing.group.term.primary = own.name;
  pairing.group.members = {own};
  HANSA_RETURN_IF_ERROR(announce_namespaces(edit));
  return edit.put_pairing(pairing);
}

Result<Offer> parse_invitation(std::string_view text) {
  text = strings::trim(text);
  const auto json = text.starts_with(invitation_prefix)
                        ? crypto::base64url_decode(text.substr(invitation_prefix.size()))
                        : std::nullopt;
  if (auto offer = decode_fields<Offer>(json.value_or(""), Strictness::complete)) return offer;
  return make_error(ErrorCode::invalid, Subject::request,
                    "this is no complete invitation; `hansa sites invite` prints one at the primary");
}

Result<void> check_may_join(const std::optional<Pairing>& own, const Offer& offer) {
  if (!own) return {};
  if (own->group.id != offer.group || own->name() != offer.site) {
    return refusal(
        fmt::format("this site is already paired as {0}, with the primary {1}; run `hansa sites unpair {0}` here first",
                    own->name(), own->group.term.primary));
  }
  if (offer.epoch > own->group.term.epoch || (offer.epoch == own->group.term.epoch && !own->is_primary())) return {};
  return refusal(
      "this site knows of a promotion that the inviting site does not; run `hansa sites promote --force` there if it "
      "is to be the primary");
}

Result<void> check_no_own_access(catalog::Snapshot& view) {
  std::string list;
  for (const std::string_view prefix : catalog::shared_prefixes()) {
    if (shared_kind_of(prefix) == Shared::identity) continue;
    HANSA_TRY(const auto page, view.range(prefix, "", max_named_collisions + 1));
    for (std::size_t i = 0; i < page.size(); ++i)
      strings::append_item(list, ", ", i < max_named_collisions ? label_of(page[i].key) : "and more");
  }
  if (list.empty()) return {};
  return refusal("this site has access of its own, which collides with a copy of the primary's: " + list +
                 "; create at the primary what you need, and join with --replace, which also lets its namespaces take "
                 "over the repositories here");
}

// Returns the names of the namespaces that would take over repositories of this site.
Result<std::set<std::string>> own_names(catalog::Snapshot& view) {
  std::set<std::string> names;
  for (std::string after; names.size() <= max_own_names;) {
    HANSA_TRY(const auto page, view.all_repositories(after, 1));
    if (page.names.empty()) return names;
    const std::string name = page.names[0].substr(0, page.names[0].find('/'));
    after = name == page.names[0] ? name : name + "/~";  // No character of a repository sorts after the tilde.
    HANSA_TRY(const bool is_covered, catalog::has_record(view, namespaces::keys::name_space(name)));
    if (!is_covered) names.insert(name);
  }
  return names;  // A namespace over a further one waits when it arrives (state/local_records.h).
}

// The confirmation of a namespace counts for the sites that are paired, and not for a new one.
Result<void> check_no_taken_names(catalog::Snapshot& view, const std::vector<std::string>& names, bool joins_again) {
  std::vector<std::string> taken;
  for (const std::string& name : names) {
    HANSA_TRY(const auto found, catalog::find_record<namespaces::Namespace>(view, namespaces::keys::name_space(name)));
    if (found && !(joins_again && found->takes_over) && taken.size() <= max_named_collisions)
      taken.push_back(taken.size() < max_named_collisions ? name : "and more");
  }
  if (taken.empty()) return {};
  return refusal("repositories of the joining site collide with these namespaces: " + strings::join(taken, ", ") +
                 "; join with --replace to give them to the members of those");
}

Error invalid_invitation() {
  return make_error(
      ErrorCode::denied, Subject::request,
      "the invitation is used, has expired or is not from the primary; run `hansa sites invite` there again");
}

Result<void> add_member(Pairing& pairing, const Member& member, const std::string& secret, std::int64_t now_ms) {
  const auto is_valid = [&](const Invitation& one) {
    return one.site == member.name && one.hash == crypto::sha256_hex(secret) && now_ms < one.expires_ms;
  };
  if (!pairing.is_primary() || member.name == pairing.name() || std::erase_if(pairing.self.invitations, is_valid) == 0)
    return invalid_invitation();
  Group& group = pairing.group;
  group = without_member(std::move(group), member.name);
  if (group.members.size() >= max_sites) return refusal(fmt::format("at most {} sites can be paired", max_sites));
  if (std::ranges::count(group.members, member.url, &Member::url) > 0 ||
      std::ranges::count(group.members, member.public_key, &Member::public_key) > 0)
    return refusal("another site already has the URL " + member.url + "; --url must lead to the joining site alone");
  group.members.push_back(member);
  ++group.joins;
  return {};
}

// Tells registries apart without a write. Only those that have never had a namespace or a pairing look alike.
Result<std::string> registry_fingerprint(catalog::Snapshot& view) {
  HANSA_TRY(const auto index, view.get(std::string(namespaces::keys::index)));
  return index ? crypto::sha256_hex(std::to_string(index->mod) + index->value) : std::string();
}

// The key and its value are those by which members compare their logins (host/server/shared_rules.h).
bool admits_everyone(const Ports& ports) {
  return ports.files()["http.auth"] == "none";
}

// Returns whether the URL of `site` leads to the registry with this fingerprint.
io::Task<Result<bool>> leads_to(const Ports& ports, Member site, std::string fingerprint) {
  Json probe = {{"verb", "probe"}, {"registry", std::move(fingerprint)}};
  HANSA_CO_TRY(const Json answer, co_await post_to_site(ports.http(), std::move(site), std::move(probe)));
  co_return json_flag(answer, "same");
}

// Returns whether a registry other than the joining one still acts as the site `name`.
io::Task<Result<bool>> is_name_in_use(const Ports& ports, std::string name, std::string fingerprint) {
  HANSA_CO_TRY(const auto pairing, ports.catalog.read(read_pairing));
  const Member* const paired = pairing ? pairing->find(name) : nullptr;
  if (paired == nullptr) co_return false;
  Json request = {{"verb", "state"}, {"site", pairing->name()}, {"password", pairing->password_for(*paired)}};
  HANSA_CO_RETURN_IF_ERROR(co_await post_to_site(ports.http(), *paired, std::move(request)));
  HANSA_CO_TRY(const bool is_joining, co_await leads_to(ports, *paired, std::move(fingerprint)));
  co_return !is_joining;
}

io::Task<Result<void>> check_address(const Ports& ports, Member member, std::string fingerprint) {
  const auto reached = co_await io::with_deadline(max_exchange_time / 2, leads_to(ports, member, fingerprint));
  if (!reached) {
    co_return refusal(fmt::format("the primary cannot reach the joining site at {}; check --url and --ca: {}",
                                  member.url, reached.error().message));
  }
  if (!*reached)
    co_return refusal(member.url + " leads to another registry; --url must lead to the joining site alone");
  // A site that does not answer is lost, and the joining one replaces it.
  const auto used = co_await io::with_deadline(max_exchange_time / 3, is_name_in_use(ports, member.name, fingerprint));
  if (!used || !*used) co_return {};
  co_return refusal(fmt::format(
      "another registry is paired as {0}; invite another name, or first run `hansa sites unpair {0}` at the primary",
      member.name));
}

}  // namespace

Result<Json> answer_probe(const Ports& ports, const Json& request) {
  HANSA_TRY(const std::string fingerprint, ports.catalog.read(registry_fingerprint));
  return Json{{"same", fingerprint == json_string(request, "registry")}};
}

io::Task<Result<std::string>> invite_site(const Ports& ports, std::string site, Member own) {
  HANSA_CO_RETURN_IF_ERROR(check_site_name(site));
  HANSA_CO_RETURN_IF_ERROR(co_await remove_former_pairing(ports.catalog));
  Pairing fresh = promoted({}, ports.random.hex(term_nonce_bytes));
  fresh.group.id = ports.random.hex(term_nonce_bytes);
  fresh.self.secret = ports.random.hex(site_secret_bytes);
  fresh.self.copied_ms = io::unix_ms(ports.clock.wall());
  const auto begin = [&](AccessEdit& edit) { return become_primary(edit, site, own, fresh); };
  HANSA_CO_RETURN_IF_ERROR(co_await submit_edit(ports.catalog, begin));
  // No site can join before every record has an entry.
  HANSA_CO_RETURN_IF_ERROR(co_await run_step_on_all(ports.catalog, adopt_record));
  const std::string secret = ports.random.hex(site_secret_bytes);
  Offer offer;
  const auto store = [&](Pairing& pairing) -> Result<void> {
    const Member* const primary = pairing.group.find(pairing.name());
    if (!pairing.is_primary() || primary == nullptr) return not_the_primary(pairing);
    std::vector<Invitation>& open = pairing.self.invitations;
    std::erase_if(open, [&](const Invitation& one) { return one.site == site; });
    if (open.size() >= max_sites) open.erase(open.begin());
    open.push_back({site, crypto::sha256_hex(secret), io::unix_ms(ports.clock.wall() + invitation_lifetime)});
    offer = {pairing.group.id, pairing.group.term.epoch, *primary, site, secret};
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await change_pairing(ports.catalog, store));
  co_return std::string(invitation_prefix) + crypto::base64url_encode(encode_fields(offer));
}

io::Task<Result<void>> join_sites(const Ports& ports, std::string invitation, Member own, bool replace) {
  HANSA_CO_TRY(const Offer offer, parse_invitation(invitation));
  Pairing joined;
  joined.self.replaces = replace;
  joined.self.secret = ports.random.hex(site_secret_bytes);
  HANSA_CO_TRY(own, checked_member({offer.site, own.url, own.authorities, public_key_of(joined.self.secret)}));
  bool joins_again = false;
  auto check = [&](catalog::Snapshot& view) -> Result<std::set<std::string>> {
    HANSA_RETURN_IF_ERROR(check_sites_format(view));
    HANSA_TRY(const auto pairing, read_pairing(view));
    HANSA_RETURN_IF_ERROR(check_may_join(pairing, offer));
    joins_again = pairing.has_value();
    if (replace) return std::set<std::string>();
    if (!joins_again) HANSA_RETURN_IF_ERROR(check_no_own_access(view));
    return own_names(view);
  };
  HANSA_CO_TRY(const auto names, co_await ports.catalog.read_current(io::Pool::query, std::move(check)));
  Json request = {{"verb", "join"}, {"password", offer.secret}, {"member", json_of(own)}, {"names", names}};
  request["again"] = joins_again;
  request["open"] = admits_everyone(ports);
  HANSA_CO_TRY(request["registry"], ports.catalog.read(registry_fingerprint));
  const auto answer = co_await post_to_site(ports.http(), offer.primary, std::move(request));
  if (!answer)
    co_return refusal(fmt::format("failed to join the primary at {}: {}", offer.primary.url, answer.error().message));
  HANSA_CO_TRY(joined.group, parse_message<Group>(*answer));
  joined.group.site = own.name;
  HANSA_CO_RETURN_IF_ERROR(co_await remove_former_pairing(ports.catalog));
  HANSA_CO_TRY(const bool is_first, co_await submit_edit(ports.catalog, announce_namespaces));
  if (is_first) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(namespaces::wait_for_first_namespace));
  const auto store = [&](AccessEdit& edit) -> Result<void> {
    HANSA_TRY(const auto pairing, edit.pairing());
    HANSA_RETURN_IF_ERROR(check_may_join(pairing, offer));
    return edit.put_pairing(joined);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await submit_edit(ports.catalog, store));
  co_return {};
}

io::Task<Result<Json>> admit_site(const Ports& ports, const Json& request, io::BootTime& next_unknown) {
  HANSA_CO_TRY(const auto seen, ports.catalog.read(read_pairing));
  const std::string hash = crypto::sha256_hex(json_string(request, "password").substr(0, 2 * site_secret_bytes + 1));
  const auto is_open = [&](const Invitation& one) {
    return one.hash == hash && io::unix_ms(ports.clock.wall()) < one.expires_ms;
  };
  if (!seen || std::ranges::none_of(seen->self.invitations, is_open)) {  // Another node may have just stored it.
    if (ports.clock.boot() < next_unknown) co_return invalid_invitation();
    next_unknown.since_boot = ports.clock.boot().since_boot + unknown_join_interval;
  }
  HANSA_CO_TRY(Member member, parse_message<Member>(json_member(request, "member")));
  HANSA_CO_TRY(member, checked_member(std::move(member)));
  Json group;
  const auto admit = [&](Pairing& pairing) -> Result<void> {
    HANSA_RETURN_IF_ERROR(
        add_member(pairing, member, json_string(request, "password"), io::unix_ms(ports.clock.wall())));
    group = json_of(pairing.group);
    return {};
  };
  auto check = [&](catalog::Snapshot& view) -> Result<void> {
    HANSA_TRY(auto pairing, read_pairing(view));
    if (!pairing) return invalid_invitation();
    HANSA_RETURN_IF_ERROR(admit(*pairing));
    return check_no_taken_names(view, json_strings(request, "names"), json_flag(request, "again"));
  };
  HANSA_CO_RETURN_IF_ERROR(co_await ports.catalog.read_current(io::Pool::query, std::move(check)));
  if (json_flag(request, "open") && !admits_everyone(ports))
    co_return refusal("the joining site has no logins, so anyone could pull from it; give it the primary's http.auth");
  HANSA_CO_RETURN_IF_ERROR(co_await check_address(ports, member, json_string(request, "registry")));
  HANSA_CO_RETURN_IF_ERROR(co_await change_pairing(ports.catalog, admit));
  ports.log.info("paired a site", {{"peer", member.name}, {"url", member.url}});
  co_return group;
}

io::Task<Result<void>> unpair_site(const Ports& ports, std::string site) {
  const auto remove = [&](AccessEdit& edit) -> Result<void> {
    HANSA_TRY(auto pairing, edit.pairing());
    if (!pairing) return not_paired();
    if (site == pairing->name()) {
      if (pairing->is_primary() && !pairing->peers().empty())
        return refusal("this site is the primary of others; promote one of them, or unpair them first");
      return edit.put(std::string(group_key), nullptr);
    }
    if (site == pairing->group.term.primary)
      return refusal(site + " is the primary; promote another site first, or unpair this site by its own name");
    const auto invited =
        std::erase_if(pairing->self.invitations, [&](const Invitation& one) { return one.site == site; });
    if (pairing->find(site) == nullptr && invited == 0)
      return refusal("no paired site has this name; see `hansa sites status`");
    pairing->group = without_member(std::move(pairing->group), site);
    return edit.put_pairing(*pairing);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await submit_edit(ports.catalog, remove));
  co_return co_await remove_former_pairing(ports.catalog);
}

}  // namespace hansa::sites
