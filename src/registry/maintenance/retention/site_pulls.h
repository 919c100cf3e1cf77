// How retention learns of the pulls at paired sites (docs/design/sites.md). An extension implements it.
//
// Thread safety: the methods may be called from any thread.
#pragma once

#include "catalog/catalog.h"

namespace hansa::maintenance {

class SitePulls {
 public:
  virtual ~SitePulls() = default;
  // Returns false only if this registry has no paired site. It blocks for a short read.
  virtual bool is_paired(catalog::Catalog& catalog) const = 0;
  // Adds to this site's last pulls of the repository those that all other sites served before `since`, which is the
  // start of the caller's whole work. The view has them afterwards. After an error, any image may be in use. A site
  // that has failed after `since` is not asked again.
  virtual io::Task<Result<void>> fetch(oci::RepositoryName repository, io::BootTime since) = 0;
};

}  // namespace hansa::maintenance
