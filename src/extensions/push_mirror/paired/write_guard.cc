#include "extensions/push_mirror/paired/write_guard.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/io/wait.h"
#include "extensions/push_mirror/paired/rights.h"
#include "extensions/push_mirror/paired/site_login.h"
#include "registry/maintenance/retention/retention_scan.h"
#include "registry/maintenance/retention/site_pulls.h"

namespace hansa::push_mirror {
namespace {

// An evaluation of retention is used for this many times its duration, so that many deletes do not cost one each.
constexpr int expiries_reuse_factor = 4;

struct PresentItem {
  ItemValue value = {};
  std::string site = {};  // The paired site that wrote it.
  bool expired = false;
};

Result<PresentItem> read_present_item(catalog::Snapshot& view, const ItemId& id) {
  const auto site_of = [](const auto& stored) {
    return auth::decode_actor(stored.record.actor).value_or(auth::Actor()).site;
  };
  if (id.tag() == nullptr) {
    const auto& digest = std::get<oci::Digest>(id.reference);
    HANSA_TRY(const auto stored, view.manifest_record(id.repository, digest));
    return stored ? PresentItem{digest, site_of(*stored)} : PresentItem{};
  }
  HANSA_TRY(const auto visible, view.tag(id.repository, *id.tag()));
  HANSA_TRY(const auto stored, view.tag_record(id.repository, *id.tag()));
  if (visible && stored) return PresentItem{visible->manifest.digest, site_of(*stored)};
  HANSA_TRY(const auto entry, last_change_of(view, id));
  const Removal removal = removal_of(entry.record, false);
  return PresentItem{.expired = removal == Removal::retention || removal == Removal::relayed_retention};
}

}  // namespace

io::Task<Result<Admission>> WriteGuard::judge(const auth::Actor& actor, const Proposal& change) {
  HANSA_CO_TRY(auto reference, oci::parse_reference(change.reference));
  const ItemId id{change.repository, std::move(reference)};
  HANSA_CO_TRY(const PresentItem present, ports_.catalog.read(read_present_item, id));
  if (!change.value && present.value && actor.method == auth::by_retention && present.site != actor.site) {
    co_return Admission{Ruling::keep, "a site's retention removes only the copies that this site has sent"};
  }
  HANSA_CO_TRY(std::string objection,
               co_await objection_to(ports_, actor, change, present.value && present.value != change.value));
  co_return Admission{objection.empty() ? Ruling::accept : Ruling::refuse, std::move(objection), present.expired};
}

// The sender may have decided long ago, or because of pushes that this site has refused.
Result<bool> WriteGuard::shared_rules_keep(const oci::RepositoryName& repository, const oci::Tag& tag) {
  HANSA_TRY(const auto shared, retention_.stored_retention(repository));
  if (!shared.policy) return false;
  const io::MonotonicTime began = ports_.clock.monotonic();
  if (const auto known = expiries_.find(repository.text()); known && began < known->valid_until) {
    return !known->tags.contains(tag);
  }
  HANSA_TRY(const auto expiring,
            maintenance::expiring_tags(ports_.catalog, repository, *shared.policy, retention_.of(repository).grace));
  const auto found = std::make_shared<Expiries>();
  for (const maintenance::Expiring& one : expiring) found->tags.insert(one.tag.tag);
  const io::MonotonicTime now = ports_.clock.monotonic();
  found->valid_until = std::min(now + expiries_reuse_factor * (now - began), began + maintenance::max_age_of_pulls);
  expiries_.put(repository.text(), found, found->tags.size() + 1);
  return !found->tags.contains(tag);
}

io::Task<Result<Admission>> WriteGuard::answer(std::string site, Proposal change) {
  std::optional<auth::Actor> actor = auth::actor_from_header(change.actor);
  if (!actor) co_return make_error(ErrorCode::invalid, Subject::request, "the actor is malformed");
  actor->site = std::move(site);
  HANSA_CO_TRY(const auto pairing, pairing_in(ports_.catalog));
  if (!pairing || pairing->is_restored() || !(pairing->is_primary() || pairing->has_copy())) {
    co_return Admission{Ruling::wait, "it does not have the access of the primary yet"};
  }
  HANSA_CO_TRY(const Protection protection, co_await protection_of(ports_, change.repository));
  if (change.value && protection < change.protection) {
    co_return Admission{Ruling::wait, fmt::format("the namespace {} is missing or more visible there",
                                                  auth::namespace_of(change.repository))};
  }
  HANSA_CO_TRY(Admission admission, co_await judge(*actor, change));
  const auto tag = oci::Tag::parse(change.reference);
  if (admission.ruling != Ruling::accept || actor->method != auth::by_retention || !tag) co_return admission;
  const auto evaluate = [&] { return shared_rules_keep(change.repository, *tag); };
  HANSA_CO_TRY(const bool is_kept, co_await io::blocking(io::Pool::query, evaluate));
  co_return is_kept ? Admission{Ruling::keep, "the namespace's retention keeps it"} : admission;
}

io::Task<Result<void>> WriteGuard::check_unpaired(const auth::Access& who, const oci::RepositoryName& repository) {
  bool is_reverse_user = false;
  for (const auto& mirror : mirrors_.all()) {
    const RuleSettings& settings = mirror->rule.settings;
    if (settings.reverse_user.empty() || settings.reverse_user != who.identity().user) continue;
    if (shares_privately(settings, repository)) co_return {};
    is_reverse_user = true;
  }
  if (!is_reverse_user && (who.origin()->relayed.empty() || who.origin()->sends_private)) co_return {};
  HANSA_CO_TRY(const Protection protection, co_await protection_of(ports_, repository));
  if (protection <= Protection::public_namespace) co_return {};
  co_return registry::policy_refusal(
      fmt::format("the namespace {} is not public; pair the sites, or add it to privateNamespaces of {}",
                  auth::namespace_of(repository),
                  is_reverse_user ? "the receiver's rule with this reverseUser" : "the sender's rule"));
}

io::Task<Result<void>> WriteGuard::check(const auth::Access& who, Proposal change) {
  if (who.identity().method != auth::Method::site) {
    if (who.origin() == nullptr || !who.policy()->has_namespace(auth::namespace_of(change.repository))) co_return {};
    co_return co_await check_unpaired(who, change.repository);
  }
  const auth::Actor* const actor = who.origin() != nullptr ? who.origin()->actor.get() : nullptr;
  if (actor == nullptr || actor->site.empty()) {
    co_return registry::policy_refusal("a paired site may only pass on a change that names its original author");
  }
  HANSA_CO_TRY(const Admission admission, co_await judge(*actor, change));
  if (admission.ruling == Ruling::accept) co_return {};
  co_return registry::policy_refusal("the original author may not make this change: " + admission.reason);
}

io::Task<Result<registry::Amendment>> WriteGuard::before_push(registry::ManifestWrite write) {
  if (write.tags.empty()) {
    HANSA_CO_RETURN_IF_ERROR(co_await check(write.who, {write.repository, write.digest.text(), write.digest, {}}));
  }
  for (const oci::Tag& tag : write.tags) {
    HANSA_CO_RETURN_IF_ERROR(co_await check(write.who, {write.repository, tag.text(), write.digest, {}}));
  }
  co_return registry::Amendment();
}

io::Task<Result<registry::Amendment>> WriteGuard::before_deletion(registry::ManifestDeletion deletion) {
  HANSA_CO_RETURN_IF_ERROR(
      co_await check(deletion.who, {deletion.repository, oci::to_string(deletion.reference), {}, {}}));
  co_return registry::Amendment();
}

}  // namespace hansa::push_mirror
