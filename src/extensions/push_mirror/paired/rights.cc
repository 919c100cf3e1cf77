#include "extensions/push_mirror/paired/rights.h"

#include <algorithm>

namespace hansa::push_mirror {

io::Task<Result<Protection>> protection_of(const Ports& ports, const oci::RepositoryName& repository) {
  if (ports.namespaces->are_unused()) co_return Protection::none;
  HANSA_CO_TRY(const auto current, co_await ports.namespaces->current(std::nullopt));
  const auth::NamespaceRules* const rules =
      current.table ? current.table->find(auth::namespace_of(repository)) : nullptr;
  if (rules == nullptr) co_return Protection::none;
  if (rules->visibility() == auth::Visibility::logged_in) co_return Protection::internal_namespace;
  co_return rules->is_public() ? Protection::public_namespace : Protection::private_namespace;
}

bool shares_privately(const RuleSettings& settings, const oci::RepositoryName& repository) {
  return std::ranges::any_of(settings.private_namespaces, [&](const std::string& name) {
    return name == "*" || name == auth::namespace_of(repository);
  });
}

io::Task<Result<std::string>> objection_to(const Ports& ports, const auth::Actor& actor, const Proposal& change,
                                           bool replaces) {
  const bool is_exempt = actor.approved || actor.method == auth::by_operator ||
                         (change.value ? actor.refills && !replaces : actor.method == auth::by_retention);
  if (is_exempt) co_return std::string();
  if (actor.method == auth::by_unknown || actor.method == auth::by_retention) {
    co_return std::string("the activity log no longer says who made it");
  }
  const auth::Action action = !change.value ? auth::Action::remove
                              : replaces    ? auth::Action::update
                                            : auth::Action::create;
  co_return co_await ports.actors->objection(actor, action, change.repository, change.reference);
}

}  // namespace hansa::push_mirror
