// Images pushes, pulls and deletes at all sites, and checks which tags they keep. The repositories are:
//
//   prod/releases   the namespace keeps what was pulled within release_time
//   prod/builds     one site keeps only the last tag, by its own configuration
//   web/app         members and robots whose rights change push, move and delete tags, images and the repository
//   lab/app         the same, in a namespace that is sometimes deleted
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/three_sites/deployment.h"

namespace hansa::three_sites {

inline constexpr std::chrono::hours release_time{2};

class Images {
 public:
  explicit Images(Deployment& sites) : sites_(sites) {}

  // A site may refuse each of these.
  void push(SiteId site, const std::string& login, const std::string& repository);
  void pull_release(SiteId site, const std::string& login);
  void delete_tag(SiteId site, const std::string& login);
  void delete_untagged(SiteId site, const std::string& login);  // No site may lose a tag by it.
  void delete_repository(SiteId site, const std::string& login);

  // Forgets the pushes and pulls that only this site may have known.
  void note_loss(SiteId site);
  // Checks that the site has not lost an image of its own or a release that is in use.
  void check(SiteId site);
  // Returns a tag that some site lacks or has with another value, or nullopt.
  std::optional<std::string> find_difference();

 private:
  struct Image {
    std::string repository;
    std::optional<SiteId> origin;     // Unset once a client or a loss may have removed it there.
    std::set<SiteId> stored_at = {};  // The sites that had it at their last check.
    std::map<SiteId, io::Duration> last_pulls = {};
    io::Duration unprotected_until = {};  // A collection that ran during its last pull may miss it for so long.
    bool has_expired = false;             // A site has removed it while it was not in use.
  };
  bool is_in_use(const Image& image) const;
  std::optional<std::string> any_tag(SiteId site, const std::string& repository);

  Deployment& sites_;
  std::map<std::string, Image> images_;                      // By the tag, which no two repositories share.
  std::map<std::string, std::vector<std::string>> digests_;  // All values of each tag of web/app, oldest first.
  int pushes_ = 0;
};

}  // namespace hansa::three_sites
