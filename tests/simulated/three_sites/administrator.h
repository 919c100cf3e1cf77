// Administrator does what the guide and the status say.
#pragma once

#include "tests/simulated/three_sites/checker.h"

namespace hansa::three_sites {

class Administrator {
 public:
  // Makes the first site the primary of the others.
  Administrator(Deployment& sites, Checker& checker);

  // Restores all links, and makes all sites follow one primary, which it returns. Imports there what the other
  // sites never sent. Throws a Violation if that fails.
  SiteId repair();
  // Returns true if the standbys of the site, or the standby itself, catch up in time. Checks that they have.
  bool wait(SiteId site, int seconds);
  // Lets `ticks` of the GC clock pass, and then runs retention and garbage collection at all sites.
  void collect(int ticks);

 private:
  bool pair(SiteId primary, SiteId site);
  void rejoin(SiteId site);
  void import_unsent(SiteId primary);
  SiteId settle_primary();

  Deployment& sites_;
  Checker& checker_;
  std::vector<ExportedImages> unsent_;
};

}  // namespace hansa::three_sites
