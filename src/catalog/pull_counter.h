// Interface through which the registry reports manifest pulls. The counts later reach the stats/<name> records
// (catalog/plan/counter_plan.h). They are shown to operators and used by retention rules that keep pulled images.
//
// Thread safety: may be called from any thread. Implementations run on the hot path, so they do no I/O and do not
// allocate for a reference that they have already seen.
#pragma once

#include "base/oci/digest.h"
#include "base/oci/name.h"

namespace hansa::catalog {

class PullCounter {
 public:
  virtual ~PullCounter() = default;
  // Counts one pull of manifest `digest`. `tag` is the requested tag, or null for a pull by digest.
  virtual void count_pull(const oci::RepositoryName& repository, const oci::Digest& digest, const oci::Tag* tag) = 0;
};

}  // namespace hansa::catalog
