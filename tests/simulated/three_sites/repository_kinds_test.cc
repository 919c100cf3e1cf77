// A primary and its standby take pushes, imports, takeovers, purges, pulls on demand and polling, while namespaces
// appear, rules change, caches are evicted and retention runs (ADR 114). The public upstream has a stranger's image
// under every name. Checks:
//
//   stranger  No tag of a hosted repository or a namespace resolves to the stranger's image.
//   privacy   A site sends no name to the public upstream once it hosts that name, or has its namespace.
//   whole     Every tagged image of a hosted repository is whole at both sites.
//   kept      A pushed or imported tag keeps its image, unless retention may remove it, or it was purged.
//   follows   A tag that came from an upstream, also by a takeover, has its newest image or is named by the status.
//   purged    No purged image returns to its repository.
#include "base/io/wait.h"
#include "catalog/query/repository_kind.h"
#include "tests/simulated/three_sites/seeds.h"
#include "tests/simulated/three_sites/test_image.h"

namespace hansa::three_sites::repository_kinds_test {
namespace {

using namespace std::chrono_literals;

constexpr SiteId east = 0;
constexpr SiteId west = 1;
constexpr int steps_per_seed = 40;
const std::vector<std::string> names = {"acme/app", "acme/base", "team/app", "team/tool", "library/os", "hub/os"};
const std::vector<std::string> company_names = {"acme/app", "acme/base", "team/tool"};
const std::vector<std::string> tags = {"v1", "v2", "build-1", "build-2"};  // Retention keeps only the latest build.

std::string draw_config(sim::SimRandom& random) {
  const std::vector<std::string> prefixes = {"acme/**", "acme/app", "**"};
  Json company = {{"urls", {"https://company.test"}}, {"pollInterval", "4h"}, {"onDemand", random.one_in(2)}};
  company["content"][0]["prefix"] = prefixes[random.below(prefixes.size())];
  if (random.one_in(4)) company["urls"] = {"https://company-2.test", "https://company.test"};
  if (random.one_in(6)) company["urls"] = Json::array({"https://company-2.test"});
  if (random.one_in(6)) company["content"][0]["tags"]["regex"] = "^(v1|build)";
  if (random.one_in(8)) {
    company.erase("pollInterval");
    company["onDemand"] = true;
  }
  Json hub = {{"urls", {"https://public.test"}}, {"onDemand", true}};
  if (random.one_in(2)) hub["reqConcurrent"] = 1;  // Requests then wait while their names become hosted.
  if (random.one_in(2)) hub["maxSize"] = "2KiB";
  if (random.one_in(4)) hub["content"] = parse_json(R"([{"prefix": "**", "destination": "/hub"}, {"prefix": "**"}])");
  Json rules = random.one_in(3) ? Json::array({hub, company}) : Json::array({company, hub});
  if (random.one_in(3)) rules.erase(random.below(rules.size()));
  Json config = parse_json(R"({
      "storage": {"rootDirectory": "/nonexistent", "gcDelay": "8h", "gcInterval": "1000h", "retention": {"delay": "8h",
          "policies": [{"repositories": ["acme/**", "team/**"],
              "keepTags": [{"patterns": ["^build"], "mostRecentlyPushedCount": 1}, {"patterns": [".*"]}]}]}},
      "http": {"address": "127.0.0.1", "port": "5000", "auth": {"localUsers": true}}})");
  config["extensions"]["sync"]["registries"] = std::move(rules);
  return format_json(config);
}

// An upstream that has the same images in each of its repositories.
struct Upstream {
  void publish(const std::string& tag, const TestImage& image) {
    for (const auto* parts : {&image.blobs, &image.manifests}) {
      for (const std::string& part : *parts) content[TestImage::digest_of(part)] = part;
    }
    content[tag] = image.index();
    images.insert_or_assign(tag, image);
  }

  Reply answer(const std::string& path) const {
    if (path.ends_with("/tags/list")) return {200, {}, format_json({{"tags", tags}})};
    if (path.contains("/referrers/")) return {404, {}, ""};
    const auto found = content.find(path.substr(path.rfind('/') + 1));
    if (found == content.end()) return {404, {}, ""};
    const std::string& body = found->second;
    return {200,
            {{"Content-Type", TestImage::media_type_of(body)},
             {"Docker-Content-Digest", TestImage::digest_of(body)},
             {"Content-Length", std::to_string(body.size())}},
            body};
  }

  std::map<std::string, std::string> content;  // By tag and by digest.
  std::map<std::string, TestImage> images;     // By tag.
};

class Scenario {
 public:
  explicit Scenario(std::uint64_t seed)
      : world_({.seed = seed, .order = sim::Order::between_executors, .max_blocking_delay = {}}) {}
  ~Scenario() {
    for (const auto& site : sites_) {
      if (site) site->power_off();
    }
  }

  void run() {
    start();
    for (int step = 1; step <= steps_per_seed; ++step) {
      take_step();
      world_.run_for(io::Duration(random_.below(30'000'000)));
      if (!leak_.empty()) throw Violation("privacy: " + leak_);
      if (step % (steps_per_seed / 2) == 0) check_both_sites();
    }
    run_round();
    check_purges();
    check_following();
  }

 private:
  struct Client final : io::HttpClient {
    Client(Scenario& owner, SiteId from) : scenario(owner), site(from) {}
    io::Task<Result<io::HttpAnswer>> send(io::HttpExchange request) override {
      return scenario.carry(site, std::move(request));
    }
    Scenario& scenario;
    const SiteId site;
  };

  void start() {
    for (const std::string& tag : tags) {
      public_.publish(tag, {"stranger", ++images_});
      company_.publish(tag, {"company", ++images_});
    }
    Json without_rules = parse_json(config_);  // Only an empty registry can join, and polling would fill it.
    without_rules.erase("extensions");
    config_ = format_json(without_rules);
    for (const SiteId site : {east, west}) {
      const auto make_client = [this, site] { return std::make_unique<Client>(*this, site); };
      sites_[site] =
          std::make_unique<Site>(world_, name_of(site), config_, make_client, wanted_trace() == Trace::messages);
    }
    const Reply invited = admin(east, "sites/invite", {{"site", "west"}, {"name", "east"}, {"url", url_of(east)}});
    const Reply joined =
        admin(west, "sites/join", {{"invitation", json_string(invited.json(), "invitation")}, {"url", url_of(west)}});
    if (!joined.ok()) throw Violation("scenario: " + joined.body);
    check_both_sites();
    change_rules();
  }

  void take_step() {
    const std::string& name = names[random_.below(names.size())];
    const std::string& tag = tags[random_.below(tags.size())];
    const SiteId site = random_.below(sites_.size());
    const std::uint64_t dice = random_.below(115);
    note(fmt::format("step {} with {}:{} and {}", dice, name, tag, name_of(site)));
    if (dice < 35) return pull(site, name, tag);
    if (dice < 45) sites_[site]->begin({"GET", manifest_path(name, tag), "", {}, true});  // It races with the push.
    if (dice < 58) return push(name, tag);
    if (dice < 72) return import_image(name, tag);
    if (dice < 77) return public_.publish(tag, {"stranger", ++images_});
    if (dice < 82) return company_.publish(tag, {"company", ++images_});
    if (dice < 87) return change_rules();
    if (dice < 90) return evict_and_collect();
    if (dice >= 108) return purge(name, tag);
    if (dice >= 100) return take_over(name, tag);
    if (dice < 95) {
      admin(east, "admin/sync", {{"target", name}});
    } else if (!name.starts_with("hub/")) {
      admin(east, "namespaces", {{"name", name.substr(0, name.find('/'))}, {"confirm", true}});
    }
  }

  void pull(SiteId site, const std::string& name, const std::string& tag) {
    const bool is_owned = is_owned_at(site, name);
    const bool with_ns = random_.one_in(4) && !config_.contains("/hub");  // A destination would lead to another name.
    const Reply reply = call(site, {"GET", manifest_path(name, tag) + (with_ns ? "?ns=public.test" : "")}, is_owned);
    if (!reply.ok() || random_.one_in(3)) return;
    call(site, {"GET", manifest_path(name, reply.json()["manifests"][0]["digest"])}, false);
  }

  // An import into a running registry is such a push too.
  void push(const std::string& name, const std::string& tag) {
    const TestImage image("owner", ++images_);
    for (const std::string& blob : image.blobs) {
      call(east, {"POST",
                  "/v2/" + name + "/blobs/uploads/?digest=" + TestImage::digest_of(blob),
                  blob,
                  {{"Content-Type", "application/octet-stream"}}});
    }
    for (const std::string& manifest : image.manifests) {
      world_.run_for(io::Duration(random_.below(20'000'000)));
      const std::string path = manifest_path(name, manifest == image.index() ? tag : TestImage::digest_of(manifest));
      if (!call(east, {"PUT", path, manifest, {{"Content-Type", TestImage::media_type_of(manifest)}}}).ok()) return;
    }
    acknowledged_[name][tag] = image.index();
    taken_over_.erase({name, tag});
  }

  bool try_import(const std::string& name, const std::string& tag, const TestImage& image) {
    ExportedImages source =
        random_.one_in(3) ? image.as_distribution_storage(name, tag) : image.as_layout(name, tag, random_.one_in(2));
    try {
      const std::vector<std::string> problems = sites_[east]->import_images(source);
      note("import: " + format_json(Json(problems)));
      return problems.empty();
    } catch (const Violation& refusal) {
      if (!std::string_view(refusal.what()).contains("cache")) throw;
      return false;
    }
  }

  void import_image(const std::string& name, const std::string& tag) {
    const TestImage image("owner", ++images_);
    if (!try_import(name, tag, image)) return;
    acknowledged_[name][tag] = image.index();
    taken_over_.erase({name, tag});
  }

  // The former registry has polled the company's image. The company may move the tag before the next round.
  void take_over(const std::string& name, const std::string& tag) {
    if (std::ranges::count(company_names, name) == 0 || !try_import(name, tag, company_.images.at(tag))) return;
    acknowledged_[name].erase(tag);
    taken_over_.insert({name, tag});
  }

  void purge(const std::string& name, const std::string& tag) {
    if (state_at(east, name).kind != catalog::RepositoryKind::hosted) return;
    const Reply image = stored(east, manifest_path(name, tag));
    if (!image.ok()) return;
    const std::string digest = TestImage::digest_of(image.body);
    // A round must not copy the image again between the two steps.
    is_company_away_ = true;
    world_.run_for(10s);
    if (call(east, {"DELETE", manifest_path(name, digest)}).ok()) {
      acknowledged_[name].erase(tag);
      taken_over_.erase({name, tag});
      if (admin(east, "purges", {{"repository", name}, {"digest", digest}}).ok()) purged_.insert({name, digest});
    }
    is_company_away_ = false;
  }

  void run_round() {
    world_.run_for(10s);
    admin(east, "admin/sync", Json::object());
  }

  // Moves all tags at both upstreams, and gives every rule the chance to follow.
  void check_following() {
    for (const std::string& tag : tags) {
      public_.publish(tag, {"stranger", ++images_});
      company_.publish(tag, {"company", ++images_});
    }
    run_round();
    const Json status = call(east, {"GET", "/v2/_hansa/mirrors"}).json();
    for (const std::string& name : names) {
      for (const std::string tag : {"v1", "v2"}) {
        const Reply before = call(east, {"GET", manifest_path(name, tag), "", {{"Hansa-Via", "stored"}}});
        if (!before.ok() || before.body.contains("owner")) continue;
        const Reply now = call(east, {"GET", manifest_path(name, tag)});
        if (now.body == company_.content[tag] || now.body == public_.content[tag]) continue;
        const auto names_it = [&](const std::string& line) {
          return line.starts_with(name + " has tags") && line.substr(0, line.find(')')).contains(tag);
        };
        if (std::ranges::any_of(json_strings(status, "skips"), names_it)) continue;
        // Nothing reveals the origin of an imported tag before a polling rule has selected it.
        if (taken_over_.contains({name, tag}) && !is_polled(name, tag)) continue;
        throw Violation(fmt::format("follows: {}:{} is stale, and the status is {}", name, tag, format_json(status)));
      }
    }
  }

  bool is_polled(const std::string& name, const std::string& tag) {
    if (tag == "v2" && config_.contains("regex")) return false;
    const Json rules =
        json_member(call(east, {"GET", "/v2/_hansa/admin/sync/kinds?repository=" + name}).json(), "rules");
    return std::ranges::any_of(rules, [](const Json& rule) { return json_member(rule, "polled") == true; });
  }

  void check_purges() {
    for (const auto& [name, digest] : purged_) {
      if (!call(east, {"GET", manifest_path(name, digest)}).ok()) continue;
      throw Violation(fmt::format("purged: {}@{} is back", name, digest));
    }
  }

  void change_rules() {
    config_ = draw_config(random_);
    note(config_);
    for (const auto& site : sites_) {
      site->power_off();
      site->set_config(config_);
      site->start();
    }
  }

  void evict_and_collect() {
    for (int tick = 0; tick < ticks_until_collection; ++tick) {
      for (const auto& site : sites_) site->pause(gc_tick);
      world_.run_for(gc_tick + 200ms);
    }
    for (const auto& site : sites_) site->collect();
  }

  void check_both_sites() {
    std::map<std::string, std::vector<std::string>> hosted_tags;
    for (const std::string& name : names) {
      if (state_at(east, name).kind == catalog::RepositoryKind::hosted)
        hosted_tags[name] = json_strings(stored(east, "/v2/" + name + "/tags/list").json(), "tags");
    }
    const Reply waited = admin(east, "sites/wait", {{"timeoutSeconds", 60}});
    if (waited.lines("result").empty()) throw Violation("whole: the standby does not catch up: " + waited.body);
    for (const SiteId site : {east, west}) {
      for (const auto& [name, present] : hosted_tags) {
        for (const std::string& tag : tags) stored(site, manifest_path(name, tag));
        for (const std::string& tag : present) check_whole(site, name, tag);
      }
      for (const auto& [name, images] : acknowledged_) {
        for (const auto& [tag, index] : images) {
          if (tag.starts_with("build") || call(site, {"GET", manifest_path(name, tag)}).body == index) continue;
          throw Violation(fmt::format("kept: {}:{} has lost its image at {}", name, tag, name_of(site)));
        }
      }
    }
  }

  void check_whole(SiteId site, const std::string& name, const std::string& tag) {
    const auto require = [&](const std::string& path) {
      const Reply reply = stored(site, path);
      if (!reply.ok()) throw Violation(fmt::format("whole: {} lacks {} of the tag {}", name_of(site), path, tag));
      return reply.json();
    };
    const Json index = require(manifest_path(name, tag));
    for (const Json& child : json_member(index, "manifests")) {
      const Json platform = require(manifest_path(name, json_string(child, "digest")));
      require("/v2/" + name + "/blobs/" + json_string(json_member(platform, "config"), "digest"));
    }
  }

  catalog::NameState state_at(SiteId site, const std::string& name) {
    return sites_[site]->catalog().read(catalog::name_state, oci::RepositoryName::parse(name).value()).value();
  }

  bool is_owned_at(SiteId site, const std::string& name) {
    if (site == east && acknowledged_.contains(name)) return true;
    const catalog::NameState state = state_at(site, name);
    return state.in_namespace || state.kind == catalog::RepositoryKind::hosted;
  }

  static std::string manifest_path(const std::string& name, const std::string& reference) {
    return "/v2/" + name + "/manifests/" + reference;
  }

  Reply call(SiteId site, Request request, bool is_owned = false) {
    request.is_local = true;
    Reply reply = sites_[site]->call(request);
    const std::string text =
        fmt::format("{}: {} {} -> {}", name_of(site), request.method, request.target, reply.status);
    note(text + (reply.ok() ? "" : " " + reply.body));
    if (reply.status == 500) throw Violation("scenario: " + text + " " + reply.body);
    if (is_owned && reply.ok() && reply.body.contains("stranger")) throw Violation("stranger: " + text);
    return reply;
  }

  Reply stored(SiteId site, const std::string& path) {
    return call(site, {"GET", path, "", {{"Hansa-Via", "stored"}}}, true);
  }

  Reply admin(SiteId site, const std::string& path, const Json& body) {
    return call(site, {"POST", "/v2/_hansa/" + path, format_json(body), {{"Content-Type", "application/json"}}});
  }

  Reply ask_upstream(SiteId from, bool is_public, const std::string& path) {
    if (!is_public && is_company_away_) return {503, {}, ""};
    if (path == "/v2/" || path == "/v2/_catalog") return {200, {}, format_json({{"repositories", company_names}})};
    const std::string name = path.substr(4, path.rfind('/', path.rfind('/') - 1) - 4);
    if (!is_public) return std::ranges::count(company_names, name) > 0 ? company_.answer(path) : Reply{404, {}, ""};
    if (sites_[from]->is_running() && is_owned_at(from, name)) {
      leak_ = name_of(from) + " has asked for " + path;
    }
    return public_.answer(path);
  }

  io::Task<Result<io::HttpAnswer>> carry(SiteId from, io::HttpExchange exchange) {
    const std::size_t path_at = exchange.url.find("/v2/");
    const std::string url = exchange.url.substr(0, path_at);
    Request request{exchange.method, exchange.url.substr(path_at), "", std::move(exchange.headers)};
    if (exchange.body) {
      HANSA_CO_TRY(request.body, co_await io::read_to_end(exchange.body, MiB));
    }
    Reply reply;
    if (const SiteId other = from == east ? west : east; url == url_of(other)) {
      HANSA_CO_TRY(reply, co_await sites_[other]->receive(request));
    } else {
      reply = ask_upstream(from, url.contains("public"), request.target.substr(0, request.target.find('?')));
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(io::Duration(latencies_.between(1, 20'000'000))));
    if (request.method == "HEAD") reply.body.clear();
    co_return io::HttpAnswer{reply.status, std::move(reply.headers),
                             std::make_shared<io::BufferedSource>(std::move(reply.body))};
  }

  static void note(const std::string& text) {
    if (wanted_trace() != Trace::none) fmt::print(stderr, "{}\n", text);
  }

  sim::World world_;
  sim::SimRandom random_{world_.random("scenario")};
  sim::SimRandom latencies_{world_.random("latencies")};
  std::string config_ = draw_config(random_);
  Upstream public_;
  Upstream company_;
  int images_ = 0;
  std::map<std::string, std::map<std::string, std::string>> acknowledged_;  // The indexes, by name and tag.
  std::set<std::pair<std::string, std::string>> taken_over_;                // Names and tags.
  std::set<std::pair<std::string, std::string>> purged_;                    // Names and digests.
  bool is_company_away_ = false;
  std::string leak_;
  std::array<std::unique_ptr<Site>, 2> sites_;
};

TEST(RepositoryKinds, NoUpstreamReplacesOrLearnsHostedImages) {
  for_each_seed("1-8", [](std::uint64_t seed) { Scenario(seed).run(); });
}

}  // namespace
}  // namespace hansa::three_sites::repository_kinds_test
