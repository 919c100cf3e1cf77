#include "extensions/push_mirror/transfer/clearance.h"

#include <fmt/core.h>

#include "base/oci/relay.h"
#include "catalog/plan/plan_namespace.h"
#include "extensions/push_mirror/paired/rights.h"
#include "extensions/push_mirror/paired/site_login.h"
#include "extensions/push_mirror/state/item_reader.h"

namespace hansa::push_mirror {
namespace {

Proposal proposal_for(const Item& item, const auth::Actor& actor, Protection protection) {
  return {item.destination, oci::to_string(item.id.reference), item.value(), auth::actor_to_header(actor), protection};
}

Result<bool> clear_for_unpaired(const RuleSettings& settings, Item& item, Protection protection) {
  const bool is_listed = shares_privately(settings, item.id.repository);
  if (is_listed || shares_privately(settings, item.destination)) item.statement = oci::relay::sends_private;
  if (is_listed || !item.local || protection <= Protection::public_namespace) return true;
  return make_error(
      ErrorCode::denied,
      fmt::format("the namespace {} is not public, and the target may not protect it; pair the sites, add it "
                  "to the rule's privateNamespaces, or leave it out of the rule's content",
                  auth::namespace_of(item.id.repository)));
}

// A purge drops the entry of the change, so the age of the item's record then decides. REQUIRES: it is in a namespace.
Result<bool> was_closed_since_change(catalog::Snapshot& view, const std::string& rule, const ItemId& id) {
  HANSA_TRY(const auto opened, view.mod_of(catalog::open_marker_key(auth::namespace_of(id.repository))));
  HANSA_TRY(const auto change, last_change_of(view, id));
  HANSA_TRY(const auto record, view.get(item_key(rule, id)));
  return opened == 0 || (change.create == 0 && record ? record->create : change.create) < opened;
}

}  // namespace

io::Task<Result<bool>> Clearance::clear(Item& item, const ItemValue& at_target) {
  const std::string& site = rule_.settings.site;
  HANSA_CO_TRY(const Protection protection, co_await protection_of(rule_.ports, item.id.repository));
  if (site.empty()) co_return clear_for_unpaired(rule_.settings, item, protection);
  HANSA_CO_TRY(const auto pairing, pairing_in(rule_.ports.catalog));
  if (!pairing || pairing->find(site) == nullptr)
    co_return make_error(ErrorCode::precondition, "the pairing has ended");
  const Direction direction{site, pairing->is_primary(), pairing->group.term.primary == site};
  const auth::Actor actor = actor_to_state(item, at_target, direction);
  const Proposal change = proposal_for(item, actor, protection);
  item.statement = change.actor;
  if (at_target == item.value()) co_return true;
  if (!item.local && !direction.from_primary && actor.site.empty() && protection != Protection::none) {
    // A secondary empties a deleted namespace only for itself, because the target may have the next one of that name.
    HANSA_CO_TRY(const bool stays_here,
                 rule_.ports.catalog.read(was_closed_since_change, rule_.settings.name, item.id));
    if (stays_here) {
      HANSA_CO_RETURN_IF_ERROR(co_await writer_.save(item, after_keeping(item)));
      co_return false;
    }
  }
  // This site may know of a revocation that has not reached the target yet.
  HANSA_CO_TRY(const std::string objection, co_await objection_to(rule_.ports, actor, change, at_target.has_value()));
  if (!objection.empty()) co_return co_await refuse(item, at_target, pairing->name(), objection);
  HANSA_CO_TRY(const auto answer, co_await ask_site<Admission>(*rule_.target, admission_path, json_of(change)));
  const bool may_be_early = answer.ruling == Ruling::wait || (answer.ruling == Ruling::refuse && !direction.to_primary);
  const bool is_reported = item.state == State::conflict || item.state == State::failed;
  if (may_be_early && !is_reported && may_still_wait(item.id))
    co_return make_error(ErrorCode::precondition, answer.reason);
  delayed_since_.erase(item.id);
  if (answer.ruling == Ruling::accept) co_return true;
  if (answer.ruling == Ruling::refuse) co_return co_await refuse(item, at_target, site, answer.reason);
  if (answer.ruling != Ruling::keep) {
    co_return make_error(ErrorCode::wrong_state,
                         fmt::format("the site {} is not ready: {}; see `hansa sites status`", site, answer.reason));
  }
  HANSA_CO_RETURN_IF_ERROR(co_await writer_.save(item, after_keeping(item)));
  co_return false;
}

bool Clearance::may_still_wait(const ItemId& id) {
  const io::MonotonicTime now = rule_.ports.clock.monotonic();
  return delayed_since_.size() < max_delayed_items &&
         now - delayed_since_.try_emplace(id, now).first->second < max_access_delay;
}

io::Task<Result<bool>> Clearance::refuse(Item& item, const ItemValue& at_target, std::string site, std::string reason) {
  delayed_since_.erase(item.id);
  std::string message = fmt::format("the site {} refuses the {} by {}: {}", site, item.local ? "push" : "delete",
                                    item.actor.user.empty() ? "an unnamed author" : item.actor.user, reason);
  if (item.state != State::conflict) {
    rule_.ports.log.warn("held back a change whose author lacks the right", {{"mirror", rule_.settings.name},
                                                                             {"repository", item.id.repository.text()},
                                                                             {"tag", oci::to_string(item.id.reference)},
                                                                             {"error", message}});
  }
  HANSA_CO_RETURN_IF_ERROR(
      co_await writer_.save(item, after_refusal(item, at_target, std::move(message), rule_.now_ms())));
  co_return false;
}

io::Task<Result<bool>> Clearance::has_expired_at_target(const Item& item) {
  if (rule_.settings.site.empty()) co_return false;
  if (item.subject_exists) {  // It has gone with its image, and returns with it.
    HANSA_CO_TRY(const auto image, co_await rule_.target->find_manifest(item.destination, *item.subject));
    co_return !image;
  }
  const Proposal change = proposal_for(item, item.actor, Protection::none);
  HANSA_CO_TRY(const auto answer, co_await ask_site<Admission>(*rule_.target, admission_path, json_of(change)));
  co_return answer.expired;
}

}  // namespace hansa::push_mirror
