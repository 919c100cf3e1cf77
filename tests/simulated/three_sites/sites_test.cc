// A primary and two standbys run in virtual time, while links are cut, sites crash, switch roles, are promoted by
// force, emptied or restored, retention runs, images are purged, and a namespace is deleted and created again. All
// sites have a push mirror, and each seed has one whole fail-back (fail_back.h). A failure names its check:
//
//   equality   A standby that `hansa sites wait` reports as caught up has the images and the access of its primary.
//   fail-back  The import of unsent images displaces no newer build, undoes no purge, and gives another team nothing.
//   mirror     Only a primary changes the target. The target loses only tags that a site has deleted, and a former
//              primary that starts again moves no tag back.
//   privacy    No site lets anyone pull an image whom no primary has let pull it.
//   pushes     An acknowledged push that was neither deleted nor lost in a restore is always at some site or in the
//              export of a fenced one. After a repair it is at the primary or in an export.
//   repair     Following the status makes all sites healthy.
//
// HANSA_SEEDS=7 or HANSA_SEEDS=1-500 selects the seeds. HANSA_TRACE=1 prints the steps, and HANSA_TRACE=2 also the
// logs and all messages between the sites.
#include <fmt/core.h>
#include <gmock/gmock.h>

#include "extensions/sites/site.h"
#include "tests/simulated/three_sites/fail_back.h"
#include "tests/simulated/three_sites/seeds.h"

namespace hansa::three_sites::sites_test {
namespace {

using namespace std::chrono_literals;

constexpr int episodes = 6;
constexpr io::Duration check_interval = 200ms;

void create_prod(Deployment& sites, const char* rule) {
  const Json retention = parse_json(fmt::format(R"([{{"keepTags": [{}]}}])", rule));
  ASSERT_TRUE(sites.admin(0, "POST", "namespaces", {{"name", "prod"}, {"retention", retention}}).ok());
}

class Scenario {
 public:
  Scenario(std::uint64_t seed, Trace trace) : sites_(seed, trace) {}

  // Returns the hash of all events.
  std::uint64_t run() {
    create_prod(sites_, R"({"mostRecentlyPushedCount": 2})");
    sites_.admin(0, "POST", "admin/users", {{"name", "eve"}, {"password", "eve-secret"}});
    sites_.admin(0, "POST", "namespaces", {{"name", "lab"}});
    std::vector kinds = {&Scenario::cut_links,        &Scenario::crash,       &Scenario::switch_roles,
                         &Scenario::promote_by_force, &Scenario::lose_data,   &Scenario::lose_data,
                         &Scenario::collect,          &Scenario::publish_lab, &Scenario::publish_lab};
    const auto fail_back_at = static_cast<int>(random_.below(episodes));
    for (int episode = 0; episode < episodes; ++episode) {
      if (episode == fail_back_at) FailBack(sites_, checker_, administrator_).run();
      change_something();
      pass(random_.below(5) * check_interval);
      std::swap(kinds[random_.below(kinds.size())], kinds.back());
      (this->*kinds.back())();
      kinds.pop_back();
      administrator_.wait(sites_.any_site(), 0);
      checker_.check_pushes(all_sites);
      if (random_.one_in(sites_.is_primary(writer()) ? 6 : 1)) administrator_.repair();
    }
    const Reply compared = sites_.admin(administrator_.repair(), "POST", "sites/compare");
    if (!json_flag(compared.lines("result")[0], "equal")) throw Violation("equality: " + compared.body);
    return sites_.world.trace();
  }

 private:
  void pass(io::Duration time) {
    for (; time > 0s; time -= check_interval) {
      sites_.world.run_for(check_interval);
      checker_.check_privacy();
      checker_.check_mirror();
    }
  }

  // Returns one of the sites that act as a primary, or else any.
  SiteId writer() {
    const SiteId first = sites_.any_site();
    for (const SiteId offset : all_sites) {
      if (sites_.is_primary((first + offset) % site_count)) return (first + offset) % site_count;
    }
    return first;
  }

  void request(SiteId site, const char* method, const std::string& path, const Json& body = {}) {
    if (sites_[site].pairing().group.id.empty()) return;
    checker_.record(site, [&] { sites_.admin(site, method, path, body); });
  }

  // Any user may read what no namespace protects, so nothing is pushed there.
  void push_to(SiteId site, const std::string& name_space) {
    const Reply found = sites_.admin(site, "GET", "namespaces/" + name_space);
    if (!found.ok()) return;
    const std::string tag = random_.one_in(3) ? sites_.one_of({"", "latest"}) : fmt::format("v{}", pushes_);
    checker_.record(site, [&] {
      if (push(sites_, site, name_space + "/app", tag, ++pushes_).ok() && !sites_.is_primary(site))
        throw Violation("pushes: " + name_of(site) + " took one without being the primary");
    });
  }

  void delete_image(SiteId site) {
    const Facts facts = sites_[site].images();
    if (facts.empty()) return;
    const std::string fact = sim::drawn_from(std::vector(facts.begin(), facts.end()), random_);
    const std::string key = fact.substr(0, fact.find(' '));
    const catalog::KeyParts parts = catalog::split_key(key);
    request(site, "DELETE", fmt::format("/v2/{}/manifests/{}", parts.repository, parts.rest));
    if (random_.one_in(3)) request(site, "POST", "purges", {{"repository", parts.repository}, {"all", true}});
  }

  void change_something() {
    const SiteId site = random_.one_in(8) ? sites_.any_site() : writer();
    push_to(site, sites_.one_of({"lab", "prod", "prod"}));
    switch (random_.below(7)) {
      case 0: return request(site, "PUT", "namespaces/lab/members", {{"user", "eve"}, {"role", "reader"}});
      case 1: return request(site, "DELETE", "namespaces/lab/members?user=eve");
      case 2: return request(site, "PATCH", "admin/users/eve", {{"disabled", random_.one_in(2)}});
      case 3: return request(site, "POST", "namespaces/lab/robots", {{"name", "ci"}, {"role", "reader"}});
      default: return delete_image(site);
    }
  }

  // ---- The episodes ----

  void cut_links() {
    for (auto& from : sites_.links) {
      for (Link& link : from)
        link = random_.one_in(2) ? Link::up : random_.one_in(3) ? Link::loses_answers : Link::down;
    }
    sites_.note("links are cut");
  }

  void crash() {
    const SiteId site = sites_.any_site();
    sites_.note(name_of(site) + ": crash");
    sites_[site].power_off();
    sites_[site].start();
  }

  void switch_roles() {
    const SiteId next = (writer() + 1 + random_.below(2)) % site_count;
    sites_.note(name_of(next) + ": switch");
    sites_[next].begin({"POST", "/v2/_hansa/sites/promote", "{}", {}, true});
    for (int step = 0; step < 10 && !sites_.is_primary(next); ++step) {
      push_to(writer(), "prod");
      pass(2 * check_interval);
      if (random_.one_in(16)) random_.one_in(2) ? crash() : cut_links();
    }
  }

  void promote_by_force() {
    if (random_.one_in(2)) cut_links();
    do {
      change_something();
      sites_.admin(sites_.any_site(), "POST", "sites/promote", {{"force", true}});
    } while (random_.one_in(3));
  }

  void lose_data() {
    const SiteId site = random_.one_in(3) ? sites_.any_site() : writer();
    const std::string from = sites_.one_of({"nothing", "its backup", "a copy of its disk", "a copy of its disk"});
    sites_[site].back_up();
    change_something();
    pass(random_.one_in(3) ? 400ms : 2200ms);
    if (random_.one_in(5)) cut_links();
    sites_.note(name_of(site) + ": lost, and starts with " + from);
    checker_.excuse([&] {
      sites_[site].power_off();
      sites_.world.run_for(1200ms);
      from == "a copy of its disk" ? sites_[site].roll_back_disk() : sites_[site].replace_disk();
      if (from == "its backup") sites_[site].restore_backup();
      sites_[site].start();
    });
  }

  void collect() { administrator_.collect(random_.one_in(3) ? ticks_until_collection : 0); }

  // A private image is pushed and deleted. Then the namespace, or a new one of its name, becomes public.
  void publish_lab() {
    const SiteId site = writer();
    request(site, "PATCH", "namespaces/lab", {{"visibility", "private"}});
    push_to(site, "lab");
    pass(random_.one_in(3) ? 1s : 2s);
    checker_.record(site, [&] { sites_.delete_repositories(site, "lab"); });
    if (random_.one_in(2)) {
      request(site, "DELETE", "namespaces/lab?purge=true");
      pass(random_.one_in(3) ? 1200ms : 0ms);
      request(site, "POST", "namespaces", {{"name", "lab"}, {"confirm", true}});
    }
    request(site, "PATCH", "namespaces/lab", {{"visibility", "public"}, {"confirm", true}});
    pass(1200ms);
  }

  Deployment sites_;
  sim::SimRandom& random_ = sites_.random;
  Checker checker_{sites_};
  Administrator administrator_{sites_, checker_};
  int pushes_ = 0;
};

const Trace trace = wanted_trace();

TEST(ThreeSites, KeepAccessAndImagesThroughCutsPromotionsAndRestores) {
  for_each_seed("1-6", [](std::uint64_t seed) { Scenario(seed, trace).run(); });
}

TEST(ThreeSites, ASeedRepeatsExactly) {
  EXPECT_EQ(Scenario(1, Trace::none).run(), Scenario(1, Trace::none).run());
}

struct PairedSites : ::testing::Test {
  std::vector<std::string> tags(SiteId site) {
    return json_strings(sites.admin(site, "GET", "/v2/prod/app/tags/list").json(), "tags");
  }

  Deployment sites{1, trace};
  Checker checker{sites};
  Administrator administrator{sites, checker};
};

TEST_F(PairedSites, OnlyThePrimaryRemovesImagesAndOnlyWithThePullsOfAllSites) {
  create_prod(sites, R"({"pulledWithin": "3h"})");
  int number = 0;
  for (const char* tag : {"used", "unused", ""}) push(sites, 0, "prod/app", tag, ++number);
  ASSERT_TRUE(administrator.wait(0, 10));
  const Facts all = sites[0].images();
  for (auto& links : sites.links) links.fill(Link::down);
  for (int tick = 0; tick <= ticks_until_collection; ++tick) sites.skip_tick();
  ASSERT_TRUE(sites.admin(2, "GET", "/v2/prod/app/manifests/used").ok());
  for (const SiteId site : all_sites) {
    sites[site].collect();
    EXPECT_EQ(sites[site].images(), all) << name_of(site);
  }
  sites.links = {};
  sites[0].collect();
  ASSERT_TRUE(administrator.wait(0, 10));
  EXPECT_THAT(tags(1), ::testing::ElementsAre("used"));
  EXPECT_EQ(sites[1].images().size(), 3U) << "the untagged image is gone too";
}

TEST_F(PairedSites, ThePrimaryEndsASwitchWhoseStandbyHasCrashed) {
  ASSERT_TRUE(administrator.wait(0, 10));
  sites[1].begin({"POST", "/v2/_hansa/sites/promote", "{}", {}, true});
  for (int step = 0; step < 1000 && sites[0].pairing().self.takes_writes(); ++step) sites.world.run_for(10ms);
  sites.links[1][0] = Link::down;  // Otherwise the cancelled request would still tell the primary.
  sites[1].power_off();
  sites.links = {};
  EXPECT_EQ(push(sites, 0, "prod/app", "1", 1).status, 503);
  sites.world.run_for(sites::abandoned_switch_age + 3 * sites::state_interval);
  EXPECT_EQ(push(sites, 0, "prod/app", "1", 1).status, 201);
  sites[1].start();
  EXPECT_TRUE(administrator.wait(0, 20));
}

TEST_F(PairedSites, ChangesAndScansContinueBeyondOnePage) {
  const auto add_tags = [this](const char* stem) {
    for (std::size_t i = 0; i <= sites::items_per_page; ++i) push(sites, 0, "prod/app", stem + std::to_string(i), 1);
  };
  ASSERT_TRUE(administrator.wait(0, 10));
  add_tags("b");
  ASSERT_TRUE(administrator.wait(0, 20));
  sites[1].power_off();
  sites.admin(0, "DELETE", "/v2/prod/app/manifests/b99");
  for (const char* tag : {"a1", "a2", "c"}) push(sites, 0, "prod/app", tag, 2);
  sites[1].start();
  ASSERT_TRUE(administrator.wait(0, 20));

  // The delete only hides most of these tags, and the standbys never see the manifest absent.
  const std::string digest(io::find_header(push(sites, 0, "prod/app", "", 1).headers, "Docker-Content-Digest").value());
  ASSERT_TRUE(sites.admin(0, "DELETE", "/v2/prod/app/manifests/" + digest).ok());
  push(sites, 0, "prod/app", "d", 1);
  ASSERT_TRUE(administrator.wait(0, 20));
  EXPECT_THAT(tags(2), ::testing::ElementsAre("a1", "a2", "c", "d"));
}

}  // namespace
}  // namespace hansa::three_sites::sites_test
