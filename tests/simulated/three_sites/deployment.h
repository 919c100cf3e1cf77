// Deployment is three sites, the links between them, and a fourth registry that is the target of their push mirror.
//
// Only links and timers take virtual time. A client's requests therefore see one state of all sites.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>

#include "tests/simulated/three_sites/site.h"

namespace hansa::three_sites {

inline constexpr std::size_t site_count = 3;
using SiteId = std::size_t;
inline constexpr std::array<SiteId, site_count> all_sites = {0, 1, 2};
inline constexpr SiteId mirror_target = site_count;
inline constexpr io::Duration gc_tick = std::chrono::hours(1);
inline constexpr int ticks_until_collection = 11;

enum class Link { up, down, loses_answers };
enum class Trace { none, steps, messages };

std::string name_of(SiteId site);
std::string url_of(SiteId site);

class Deployment {
 public:
  Deployment(std::uint64_t seed, Trace trace);
  ~Deployment();

  Site& operator[](SiteId site) { return *sites_[site]; }
  SiteId any_site() { return random.below(site_count); }
  std::string one_of(std::initializer_list<const char*> names) { return sim::drawn_from(names, random); }

  // Sends a request to the site's admin socket. A relative `path` is below /v2/_hansa/.
  Reply admin(SiteId site, const std::string& method, const std::string& path, const Json& body = {});
  // Sends a client's request. `login` is NAME:SECRET, or empty for an anonymous client.
  Reply client(SiteId site, const std::string& login, Request request);
  void delete_repositories(SiteId site, const std::string& name_space);  // The site may refuse.
  bool is_primary(SiteId site) { return sites_[site]->pairing().self.role == sites::Role::primary; }

  // Lets one tick of the GC clock pass while the sites are paused, because their polls would take too long.
  void skip_tick();
  void note(const std::string& step);

  sim::World world;
  sim::SimRandom random{world.random("scenario")};
  std::array<std::array<Link, site_count + 1>, site_count> links{};    // By the sender and the receiver of a request.
  std::function<void(SiteId from, const Request&)> on_mirror_request;  // It may be null, and must not throw.

 private:
  class Client;
  io::Task<Result<io::HttpAnswer>> carry(SiteId from, io::HttpExchange exchange);
  Reply call(SiteId site, const Request& request);

  const Trace trace_;
  sim::SimRandom latencies_{world.random("latencies")};
  std::array<std::unique_ptr<Site>, site_count + 1> sites_;
};

// Pushes an image, whose content `number` selects. `tag` may be empty.
Reply push(Deployment& sites, SiteId site, const std::string& repository, const std::string& tag, int number);

}  // namespace hansa::three_sites
