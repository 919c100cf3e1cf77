// What the deletions of an image and of repositories share. Only this module uses it.
#pragma once

#include <vector>

#include "extensions/images/agent.h"

namespace hansa::images {

// Returns the manifests that are present and to which `digest` is attached.
Result<std::vector<oci::Digest>> present_subjects(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                  const oci::Digest& digest);
// Returns true if an index lists the manifest or, `by_subjects`, if it is attached to a manifest that is present.
Result<bool> is_needed(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                       bool by_subjects);
// Fails if the caller's rights or a rule forbid the deletion of the manifest.
io::Task<Result<void>> check_deletion(const Agent& agent, const oci::RepositoryName& name, const oci::Digest& digest);
// Deletes a tag or a manifest whose record is not newer than `seen`. Returns false if it had gone already.
io::Task<Result<bool>> delete_seen(const Agent& agent, const oci::RepositoryName& name, oci::Reference reference,
                                   catalog::Revision seen);

}  // namespace hansa::images
