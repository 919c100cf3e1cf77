// Three paired sites run in virtual time while links are cut, sites are promoted, crash, are emptied or restored, and
// teams change their access and their images. A failure begins with the name of its check:
//
//   grants        No site allows what no primary has granted.
//   revocations   No site allows what it must know to be revoked, unless a primary has knowingly granted it again.
//   origin        An image stays where it was pushed, whatever another site's own retention removes, until a client
//                 deletes its tag or a repository that has it.
//   pulls         An image that the namespace keeps for its pulls at one site stays at all sites.
//   convergence   Once the links are up and the administrator has followed the status, all sites have the same access
//                 and tags, including the access that they all had earlier and that no site has revoked.
//
// HANSA_SEEDS=7 or HANSA_SEEDS=1-500 selects the seeds. HANSA_TRACE=1 prints the steps, and HANSA_TRACE=2 also the
// logs and all messages between the sites.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "tests/three_sites/administrator.h"
#include "tests/three_sites/images.h"
#include "tests/three_sites/teams.h"

namespace hansa::three_sites::sites_test {
namespace {

constexpr int steps = 60;
constexpr int max_repairs = 12;
constexpr std::uint64_t max_pause_ms = 1200;
constexpr io::Duration time_for_images = std::chrono::seconds(3);
constexpr int ticks_until_expiry = 4;  // Covers release_time and the delay with which pulls may be recorded.

class Scenario {
 public:
  Scenario(std::uint64_t seed, Trace shown) : sites_(seed, shown) {}

  // Returns a hash of all events. Throws a Violation.
  std::uint64_t run() {
    for (const char* name : {"prod/releases", "prod/releases", "prod/builds"}) images_.push(0, teams_.pipeline(), name);
    wait();
    for (const SiteId site : all_sites) administrator_.back_up(site);
    for (int i = 0; i < steps; ++i) {
      check();
      step();
      if (sites_.random.one_in(3)) sites_.world.run_for(std::chrono::milliseconds(sites_.random.below(max_pause_ms)));
    }
    converge();
    return sites_.world.trace();
  }

 private:
  void step() {
    const SiteId site = sites_.any_site();
    const std::pair<std::uint64_t, std::function<void()>> weighted[] = {
        {37, [&] { teams_.change(); }},
        {9,
         [&] {
           images_.push(site, teams_.pipeline(), sites_.one_of({"prod/releases", "prod/builds", "prod/builds"}));
         }},
        {10, [&] { images_.push(site, teams_.any_login(site), sites_.one_of({"web/app", "web/app", "lab/app"})); }},
        {3, [&] { images_.delete_tag(site, teams_.any_login(site)); }},
        {2, [&] { images_.delete_untagged(site, teams_.any_login(site)); }},
        {1, [&] { images_.delete_repository(site, teams_.any_login(site)); }},
        {3, [&] { images_.pull_release(site, teams_.pipeline()); }},
        {3, [&] { collect(sites_.random.one_in(2) ? site : sites_.site_with_own_retention); }},
        {2, [&] { let_releases_age(site); }},
        {6, [&] { cut_links(site); }},
        {4, [&] { mend_links(); }},
        {4, [&] { administrator_.promote(site, sites_.random.one_in(3)); }},
        {1, [&] { promote_all_but(site); }},
        {3, [&] { administrator_.back_up(site); }},
        {3, [&] { lose(site); }},
        {1, [&] { crash(site); }},
        {5, [&] { administrator_.repair_access(); }},
        {3, [&] { wait(); }}};
    std::uint64_t percent = sites_.random.below(100);
    for (const auto& [weight, action] : weighted) {
      if (percent < weight) return action();
      percent -= weight;
    }
  }

  void check() {
    sites_.world.run_for({});
    for (const SiteId site : all_sites) {
      if (sites_[site].take_change()) {
        teams_.observe(site);
        images_.check(site);
      }
      teams_.check(site);
    }
  }

  void wait() {
    sites_.wait_for_revocations();
    check();
    teams_.note_agreement();
  }

  void cut_links(SiteId site) {
    const bool isolates = sites_.random.one_in(2);
    for (const SiteId other : all_sites) {
      for (const auto& [from, to] : {std::pair(site, other), std::pair(other, site)}) {
        if (from == to || (!isolates && sites_.random.one_in(2))) continue;
        sites_.links[from][to] = sites_.random.one_in(4) ? Link::loses_answers : Link::down;
        sites_.note(fmt::format("cut from {} to {}", name_of(from), name_of(to)));
      }
    }
  }

  void mend_links() {
    sites_.note("all links are up");
    sites_.links = {};
  }

  void promote_all_but(SiteId site) {
    for (const SiteId other : all_sites) {
      if (other != site) administrator_.promote(other, true);
    }
  }

  void lose(SiteId site) {
    if (administrator_.lose(site)) images_.note_loss(site);
  }

  void crash(SiteId site) {
    sites_.note(name_of(site) + ": crash");
    sites_.world.run_for(std::chrono::milliseconds(200));  // A power failure may lose the pulls of the last 0.1 s.
    sites_[site].power_off();
    sites_[site].start();
  }

  void collect(SiteId site) {
    sites_.note(name_of(site) + ": collection");
    sites_[site].collect();
  }

  // Afterwards only a pull at `site` keeps a release.
  void let_releases_age(SiteId site) {
    const auto tick_of_pull = sites_.random.between(ticks_until_expiry - 1, ticks_until_expiry);
    for (std::uint64_t tick = 1; tick <= ticks_until_expiry; ++tick) {
      sites_.skip_tick();
      check();
      if (tick == tick_of_pull) images_.pull_release(site, teams_.pipeline());
    }
    collect(sites_.any_site());
  }

  void converge() {
    mend_links();
    teams_.lift_local_disables();
    int repairs = 0;
    do {
      if (++repairs > max_repairs) throw Violation("convergence: the sites do not report equal access");
      wait();
    } while (!administrator_.repair_access());
    auto& known = sites_.model.known;
    for (Knowledge& one : known) one.certain = known[0].certain | known[1].certain | known[2].certain;
    check();
    teams_.check_convergence();
    for (SiteId turn = 0; const auto tag = images_.find_difference(); ++turn) {
      if (turn == max_repairs) throw Violation("convergence: the sites differ in " + *tag);
      administrator_.repair_images(turn % site_count);
      sites_.world.run_for(time_for_images);
      check();
    }
  }

  Deployment sites_;
  Teams teams_{sites_};
  Administrator administrator_{sites_};
  Images images_{sites_};
};

std::string setting(const char* name, const char* otherwise) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : otherwise;
}

const auto trace = static_cast<Trace>(std::stoi(setting("HANSA_TRACE", "0")));

TEST(ThreeSites, KeepAccessAndImagesThroughCutsPromotionsAndRestores) {
  const std::string seeds = setting("HANSA_SEEDS", "1-6");

  const std::uint64_t last = std::stoull(seeds.substr(seeds.contains('-') ? seeds.find('-') + 1 : 0));
  for (std::uint64_t seed = std::stoull(seeds); seed <= last; ++seed) {
    try {
      Scenario(seed, trace).run();
    } catch (const Violation& violation) {
      ADD_FAILURE() << fmt::format("seed {0}: {1}\nRepeat it with HANSA_SEEDS={0} HANSA_TRACE=1.", seed,
                                   violation.what());
    }
  }
}

// Seeds rarely have all of these steps.
TEST(ThreeSites, ANamespaceThatTwoPrimariesCreatedClosesAtTheFormerOne) {
  Deployment sites(1, trace);
  Administrator administrator(sites);
  sites.wait_for_revocations();
  for (auto& links : sites.links) links.fill(Link::down);
  administrator.promote(1, false);
  const auto create_lab = [&](SiteId site) {
    sites.admin(site, "POST", "namespaces", {{"name", "lab"}});
    const Reply robot = sites.admin(site, "POST", "namespaces/lab/robots", {{"name", "ci"}, {"role", "writer"}});
    return "robot/lab/ci:" + json_string(robot.json(), "secret");
  };
  Images(sites).push(0, create_lab(0), "lab/app");
  const std::string robot = create_lab(1);
  sites.links = {};
  sites.wait_for_revocations();
  EXPECT_EQ(sites.client(0, robot, {"GET", "/v2/lab/app/tags/list"}).status, 403);
  EXPECT_EQ(sites.client(1, robot, {"GET", "/v2/lab/app/tags/list"}).status, 404);
  EXPECT_FALSE(administrator.repair_access());
  sites.wait_for_revocations();
  EXPECT_TRUE(administrator.repair_access());
}

// In this seed, east and west are both primary when north joins east again. Only north then serves a release.
TEST(ThreeSites, RetentionWaitsForASiteThatOnlyARivalPrimaryKnows) {
  EXPECT_NO_THROW(Scenario(76, trace).run());
}

TEST(ThreeSites, ASeedRepeatsExactly) {
  EXPECT_EQ(Scenario(1, Trace::none).run(), Scenario(1, Trace::none).run());
}

}  // namespace
}  // namespace hansa::three_sites::sites_test
