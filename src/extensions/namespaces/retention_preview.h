// Shows what the retention of a namespace would remove now, without removing anything.
#pragma once

#include <string>

#include "catalog/catalog.h"
#include "extensions/namespaces/answers.h"
#include "registry/maintenance/options.h"

namespace hansa::namespaces {

// A repository that no policy of `retention` matches is evaluated under the policy of its store, as in garbage
// collection. The time is proportional to the number of tags. It fetches the pulls of paired sites, and fails like
// maintenance::expiring_tags(). The arguments must outlive the task.
io::Task<Result<answers::RetentionPreview>> preview_retention(catalog::Catalog& catalog,
                                                              const maintenance::Options& options,
                                                              const std::string& name,
                                                              const maintenance::Retention& retention);

}  // namespace hansa::namespaces
