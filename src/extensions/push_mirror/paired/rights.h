// The checks that both the sender and the receiver of a change make (docs/design/sites.md).
//
// Thread safety: may be called on any executor. The arguments must outlive the tasks.
#pragma once

#include "extensions/push_mirror/paired/messages.h"
#include "extensions/push_mirror/rule.h"

namespace hansa::push_mirror {

// Sees every acknowledged change of the namespaces, or fails.
io::Task<Result<Protection>> protection_of(const Ports& ports, const oci::RepositoryName& repository);

// Returns true if the rule's `privateNamespaces` covers the repository.
bool shares_privately(const RuleSettings& settings, const oci::RepositoryName& repository);

// Returns why this site's access does not let `actor` make the change, or empty text. `replaces` says that the receiver
// has another value.
io::Task<Result<std::string>> objection_to(const Ports& ports, const auth::Actor& actor, const Proposal& change,
                                           bool replaces);

}  // namespace hansa::push_mirror
