// FailBack loses the primary and takes it back as docs/how-to/recover-from-the-loss-of-a-site.md says. Meanwhile both
// primaries make the changes that a fail-back could undo. It begins with a repair, so it knows the exact outcome.
#pragma once

#include "tests/simulated/three_sites/administrator.h"

namespace hansa::three_sites {

class FailBack {
 public:
  FailBack(Deployment& sites, Checker& checker, Administrator& administrator)
      : sites_(sites), checker_(checker), administrator_(administrator) {}

  // Throws a Violation. It creates the namespaces web and pay, so it can run only once in a deployment.
  void run();

 private:
  void push_before_the_loss();
  void work_at_the_lost_primary();
  void work_at_the_new_primary();
  void bring_back_the_lost_primary();
  void check_outcome(SiteId primary);

  std::string push_image(SiteId site, const std::string& repository, const std::string& tag);  // Returns the digest.
  void change(SiteId site, const char* method, const std::string& path, const Json& body = {});
  void await_at_target(const std::string& tag, const std::string& digest);
  bool has_tag(SiteId site, const std::string& tag, const std::string& digest);

  Deployment& sites_;
  Checker& checker_;
  Administrator& administrator_;
  SiteId lost_ = 0;
  SiteId promoted_ = 0;
  int pushes_ = 0;
  // The digests of images in web/app.
  std::string secret_;
  std::string kept_;
  std::string unsent_release_;
  std::string newest_stable_;
  std::map<std::string, std::string> newest_builds_;  // By their tags.
};

}  // namespace hansa::three_sites
