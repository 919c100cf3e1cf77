// Administrator pairs, promotes, loses and restores sites, and takes the steps that the guide and the status name.
#pragma once

#include <optional>

#include "tests/three_sites/deployment.h"

namespace hansa::three_sites {

class Administrator {
 public:
  // Pairs the other sites with the site 0.
  explicit Administrator(Deployment& sites);

  void promote(SiteId site, bool force);
  void back_up(SiteId site);
  // Empties the site, or restores its last backup or the copy of its disk. Returns false and does nothing while another
  // site has not recovered, because the loss of both may lose anything.
  bool lose(SiteId site);

  // Takes the next steps towards one primary that all sites follow. Returns true if all are healthy and equal.
  bool repair_access();
  // Decides the site's conflicts and held deletes in its favour, and lets it check the other sites.
  void repair_images(SiteId site);

 private:
  Json status(SiteId site) { return sites_.admin(site, "GET", "sites").json(); }
  bool pair(SiteId primary, SiteId site);
  void note_recovery();
  SiteId choose_primary();
  void remove_former_namespace(SiteId site);

  Deployment& sites_;
  std::array<std::optional<Knowledge>, site_count> backups_;
  std::optional<SiteId> lost_;
  bool has_lost_any_ = false;  // Until then, no site may need a second invitation.
};

}  // namespace hansa::three_sites
