#include "extensions/push_mirror/write_guard.h"

#include <fmt/core.h>

#include "extensions/push_mirror/privacy.h"

namespace hansa::push_mirror {

io::Task<Result<registry::Amendment>> WriteGuard::check(auth::Access who, oci::RepositoryName repository) {
  const registry::Amendment unchanged;
  if (!who.options.origin || !who.policy()->has_namespace(auth::namespace_of(repository))) co_return unchanged;
  bool is_reverse_user = false;
  for (const auto& mirror : mirrors_.all()) {
    const RuleSettings& settings = mirror->rule.settings;
    if (settings.reverse_user.empty() || settings.reverse_user != who.identity().user) continue;
    if (shares_privately(settings, repository)) co_return unchanged;
    is_reverse_user = true;
  }
  if (!is_reverse_user && (who.options.origin->relayed.empty() || who.options.origin->sends_private))
    co_return unchanged;
  HANSA_CO_TRY(const auto visibility, co_await visibility_of(ports_, repository));
  if (!visibility || visibility == auth::Visibility::everyone) co_return unchanged;
  co_return registry::policy_refusal(
      fmt::format("the namespace {} is not public; add it to privateNamespaces of {}", auth::namespace_of(repository),
                  is_reverse_user ? "the receiver's rule with this reverseUser" : "the sender's rule"));
}

}  // namespace hansa::push_mirror
