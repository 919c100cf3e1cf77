#include "extensions/push_mirror/privacy.h"

#include <fmt/core.h>

#include <algorithm>

namespace hansa::push_mirror {

io::Task<Result<std::optional<auth::Visibility>>> visibility_of(const Ports& ports,
                                                                const oci::RepositoryName& repository) {
  if (ports.namespaces->are_unused()) co_return std::nullopt;
  HANSA_CO_TRY(const auto current, co_await ports.namespaces->current(std::nullopt));
  const auth::NamespaceRules* const rules =
      current.table ? current.table->find(auth::namespace_of(repository)) : nullptr;
  co_return rules != nullptr ? std::optional(rules->visibility()) : std::nullopt;
}

bool shares_privately(const RuleSettings& settings, const oci::RepositoryName& repository) {
  return std::ranges::any_of(settings.private_namespaces, [&](const std::string& name) {
    return name == "*" || name == auth::namespace_of(repository);
  });
}

io::Task<Result<void>> check_may_send(const Rule& rule, const oci::RepositoryName& repository) {
  HANSA_CO_TRY(const auto visibility, co_await visibility_of(rule.ports, repository));
  if (!visibility || visibility == auth::Visibility::everyone || shares_privately(rule.settings, repository))
    co_return {};
  co_return make_error(ErrorCode::denied,
                       fmt::format("the namespace {} is not public, and the target may not protect it; add it "
                                   "to the rule's privateNamespaces, or leave it out of the rule's content",
                                   auth::namespace_of(repository)));
}

}  // namespace hansa::push_mirror
