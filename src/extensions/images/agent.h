// An Agent is a client inside the server. It acts for one caller through the Registry interface, so that every rule of
// a pull, a push or a delete applies to its work (ADR 101).
//
// Thread safety: an object serves one request. What it refers to must outlive it.
#pragma once

#include <functional>
#include <string>

#include "extensions/history/owners.h"
#include "registry/hooks.h"
#include "registry/registry.h"

namespace hansa::images {

struct Agent {
  catalog::Catalog& catalog;
  registry::Registry& registry;
  const registry::Hooks& hooks;  // A preview asks them directly.
  // Returns the caller's rights in a request with this method and reference, as api::StepAccess does.
  std::function<io::Task<Result<auth::Access>>(std::string method, std::string reference)> access_for;
  const history::Service* history = nullptr;  // A preview asks its limits, unless it is null.
};

// Returns the caller's rights to read a tag or a digest, which may be empty. Fails like registry::require().
io::Task<Result<auth::Access>> reader_of(const Agent& agent, const oci::RepositoryName& name, std::string reference);

// Parses a tag, a digest, or the first digits of a digest in the repository. Fails like oci::ShortDigest::choose().
io::Task<Result<oci::Reference>> whole_reference(const Agent& agent, const oci::RepositoryName& name, std::string text);

// Fails if the rules would refuse their operation in this view. It changes nothing.
Result<void> ask_rules(catalog::Snapshot& view, const registry::Amendment& rules);

}  // namespace hansa::images
