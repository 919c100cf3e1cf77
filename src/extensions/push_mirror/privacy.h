// Keeps the images of private namespaces from a target whose rule does not name them in `privateNamespaces`.
//
// Thread safety: the functions keep no state. Their arguments must outlive their tasks.
#pragma once

#include <optional>

#include "extensions/push_mirror/rule.h"
#include "extensions/push_mirror/state/decisions.h"

namespace hansa::push_mirror {

// Returns nullopt outside namespaces. Fails like auth::Namespaces::current().
io::Task<Result<std::optional<auth::Visibility>>> visibility_of(const Ports& ports,
                                                                const oci::RepositoryName& repository);

// Returns true if `privateNamespaces` names the namespace of the repository.
bool shares_privately(const RuleSettings& settings, const oci::RepositoryName& repository);
// Returns true if the requests for the item have oci::relay::private_header.
inline bool sends_private(const RuleSettings& settings, const Item& item) {
  return shares_privately(settings, item.id.repository) || shares_privately(settings, item.destination);
}

// Fails with ErrorCode::denied if the rule must not send images of the repository.
io::Task<Result<void>> check_may_send(const Rule& rule, const oci::RepositoryName& repository);

}  // namespace hansa::push_mirror
