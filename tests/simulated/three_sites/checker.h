// Checker has the checks that sites_test.cc lists. It reads the sites' records without the code that copies them.
#pragma once

#include <functional>

#include "tests/simulated/three_sites/deployment.h"

namespace hansa::three_sites {

class Checker {
 public:
  explicit Checker(Deployment& sites);
  ~Checker() { sites_.on_mirror_request = nullptr; }

  // Runs a client's requests or a collection. What they add to the site must last, and what they remove need not.
  void record(SiteId site, const std::function<void()>& action);
  void note_export(const Facts& exported) { exported_.insert(exported.begin(), exported.end()); }
  // Runs the loss of a site's data, which excuses what only that site had.
  void excuse(const std::function<void()>& loss);

  // These throw a Violation.
  void check_privacy();
  void check_mirror();
  void check_pushes(std::span<const SiteId> at);
  void check_equal(SiteId primary, SiteId standby);

 private:
  void note_mirror_request(SiteId from, const Request& request);
  Facts missing(std::span<const SiteId> at);
  Facts new_reads(SiteId site);

  Deployment& sites_;
  Facts acknowledged_;
  Facts exported_;
  Facts allowed_reads_;
  Facts removed_tags_;   // By a client or by retention. These two have no digests.
  Facts mirrored_tags_;  // All that the target has ever had.
  std::array<io::Duration, site_count> may_mirror_until_{};
  std::string forbidden_mirror_request_;
};

}  // namespace hansa::three_sites
