// Four teams use a whole node for a year of virtual time, with quotas, retention, the history and garbage collection
// at their default limits. Each evening, the model of model.h checks that:
//
//  - nothing in use has gone, and what has just gone can still be restored,
//  - outsiders read exactly what the visibility and their memberships allow (guests.h),
//  - what the rules remove has gone, and what a team deletes has gone at once,
//  - a slow push has all its parts, and BuildKit's attestations have gone with their index,
//  - no request was refused, since the teams stay within their quotas,
//  - covered links and the records of emptied repositories have gone, so the records of each kind level off,
//  - each name that was ever pushed to has one record that keeps it hosted, and only these accumulate (ADR 0114), and
//  - the disk has no more than the images of the last weeks, so the stored bytes level off.
//
// Without HANSA_FULL, the test runs five weeks with fewer old images.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <limits>
#include <set>

#include "app/testing/all_extensions_installed.h"
#include "catalog/records/record_kinds.h"
#include "extensions/history/restorer.h"
#include "extensions/images/copy.h"
#include "extensions/images/deletion.h"
#include "extensions/namespaces/owners.h"
#include "extensions/namespaces/records.h"
#include "extensions/namespaces/setup/restrictions_reader.h"
#include "extensions/namespaces/stored_restrictions.h"
#include "extensions/policy/quotas.h"
#include "extensions/policy/upload_quotas.h"
#include "host/node/components.h"
#include "host/node/testing/fixture.h"
#include "tests/simulated/year/guests.h"
#include "tests/simulated/year/model.h"

namespace hansa::year::year_test {
namespace {

using namespace node::testing;
using namespace std::chrono_literals;

const bool full = std::getenv("HANSA_FULL") != nullptr;
const int days = full ? 365 : 35;
constexpr int days_per_week = 7;
constexpr int days_per_month = 30;
constexpr int day_of_the_mistake = 12;  // The first one hits build-8 to build-12, whose names sort in another order.
constexpr int day_of_the_clean_up = 5;  // Of each week.
constexpr int days_per_branch = 4;
constexpr int empty_repository_days = 2;       // One day, and the wait for a collection.
constexpr int bytes_per_checksum_byte = 1000;  // At least. A large blob has a file of checksums beside it.

struct Team {
  std::string name;
  std::uint64_t quota;
  std::size_t layer_bytes;
  std::size_t kept_builds;
  int releases;        // Old images that production pulls each week. A tenth as many more are never pulled.
  bool uses_digests;   // It pulls by digest and signs with referrers. The others use tags for both.
  bool ranks_by_pull;  // Its rule is mostRecentlyPulledCount instead of pulledWithin.
};
// Each build of `data` takes over a third of its quota, so 14 days of them exceed what the history may keep.
const std::vector<Team> teams = {{"web", 2 * MiB, 8 * KiB, 5, full ? 1100 : 450, false, true},
                                 {"pay", 2 * MiB, 8 * KiB, 5, full ? 900 : 30, true, false},
                                 {"data", 640 * KiB, 128 * KiB, 1, 0, false, false}};
// This team uses BuildKit. Its daily release takes five grace periods, and each of its caches a quarter of the quota.
const Team builders = {"kit", 256 * KiB, 2 * KiB, 3, 0, false, false};
const std::size_t cache_bytes = builders.quota / 4;
constexpr int caches_per_day = 10;
constexpr int days_per_platform = 9;  // For this long, its builds have the same first platform.

Json retention_of(const Team& team) {
  const std::string rule = team.ranks_by_pull ? fmt::format(R"("mostRecentlyPulledCount": {})", team.releases)
                                              : fmt::format(R"("pulledWithin": "{}d")", release_days);
  return parse_json(fmt::format(R"([
      {{"repositories": ["app"], "keepTags": [
          {{"patterns": ["^latest$"]}}, {{"kinds": ["cache"]}}, {{"mostRecentlyPushedCount": {}}}]}},
      {{"repositories": ["branch-*"], "keepTags": [{{"pushedWithin": "{}d"}}]}},
      {{"repositories": ["releases"], "keepTags": [{{{}}}]}}])",
                                team.kept_builds, branch_days, rule));
}

// Connects the features as their extensions do.
struct Features final : node::Part {
  Features(node::Node& of, const policy::CurrentSettings& current) : host(of), settings(current) {
    manager->set_owners(owners);
    host.components().hooks.add(quotas);
    host.components().hooks.set(upload_quotas);
  }
  void release() override { manager.reset(); }

  node::Node& host;
  const policy::CurrentSettings& settings;
  namespaces::NamespaceOwners owners;
  std::optional<history::Manager> manager{std::in_place, host.catalog(), history::Settings()};
  policy::Quotas quotas{settings};
  policy::UploadQuotas upload_quotas{settings, host.catalog()};
};

class Year : public ::testing::Test {
 protected:
  void SetUp() override {
    create_namespace(builders);
    for (const Team& team : teams) {
      create_namespace(team);
      for (int i = 0; i < team.releases + team.releases / 10; ++i) push_release(team, i);
    }
  }

  void play_day() {
    for (const Team& team : teams) {
      build(team, Kind::build);
      if (day % days_per_branch < 2) build(team, Kind::branch);
      pull_releases(team);
      if (team.releases > 0) use_staging(team);
    }
    guests_.play(day);
    release_slowly_until(5h);
    const bool errs = day % days_per_month == day_of_the_mistake;
    const std::int64_t before = io::unix_ms(fixture_.clock.wall());
    fixture_.run_for(1s);
    if (errs) std::ranges::for_each(teams, std::bind_front(&Year::delete_by_mistake, this));
    collect_at(10h);
    collect_at(15h);
    if (errs) std::ranges::for_each(teams, std::bind_front(&Year::restore, this, before));
    collect_at(20h);
    check_images();
    check_records();
    stored.push_back(bytes_in("/data/blobs"));
    const std::uint64_t allowed =
        cache_bytes + KiB + model_.bytes_of([this](const Image& one) { return may_be_stored(one, day); });
    EXPECT_LE(stored.back(), allowed + allowed / bytes_per_checksum_byte) << "the stored bytes do not level off";
    wait_until(24h);
  }

  history::Manager& manager() { return *node::part_of<Features>(*fixture_.node).manager; }

  int day = 0;
  std::vector<std::uint64_t> stored;                               // Bytes on each evening.
  std::map<std::string_view, std::vector<std::uint64_t>> records;  // The number of each kind on each evening.

 private:
  node::Options options() {
    node::Options all = small_options();
    all.gc.grace = node::Options().gc.grace;
    all.gc.interval = std::chrono::years(2);  // collect_at() starts the collections.
    all.stored_retention = std::bind_front(&namespaces::StoredRestrictions::retention_of, restrictions_);
    all.parts.emplace_back([this](node::Node& host) {
      settings_.set_namespaces(restrictions_);
      restrictions_->attach(host.catalog());
      return std::make_unique<Features>(host, settings_);
    });
    return all;
  }

  template <class T>
  static void accepted(const Result<T>& result) {
    if (!result && !HasFailure()) ADD_FAILURE() << "a request was refused: " << result.error().message;
  }

  // ---- Time ----

  // The node is paused between two ticks of the GC clock, because a year of its idle timers would take hours.
  void wait_until(io::Duration time_of_day) {
    const io::Duration length = maintenance::tick_length(fixture_.node->components().maintenance);
    while (fixture_.world.now() < std::chrono::days(day) + time_of_day) {
      fixture_.executor.pause(length);
      fixture_.run_for(length + 100ms);
    }
  }

  void collect_at(io::Duration time_of_day) {
    wait_until(time_of_day);
    fixture_.collect();
    accepted(fixture_.run(manager().trim()));
  }

  // ---- The teams ----

  void create_namespace(const Team& team) {
    accepted(fixture_.run(fixture_.node->catalog().submit([&](const catalog::Planning& p) -> Result<catalog::Plan> {
      namespaces::Namespace record;
      record.operation = p.operation;
      record.name = team.name;
      record.quota = {{"maxBytes", team.quota}};
      record.retention = retention_of(team);
      meta::Commit commit{p.operation, {}, {{namespaces::keys::name_space(team.name), catalog::encode(record), 0}}, {}};
      return catalog::Plan{std::move(commit), std::nullopt};
    })));
  }

  // Pushes by digest if `tag` is empty.
  void push_manifest(Image& of, const std::string& tag, const std::string& body) {
    accepted(fixture_.put(of.repository, tag.empty() ? digest(body).text() : tag, body));
    of.manifests.insert(tag == of.tag ? of.manifests.begin() : of.manifests.end(), digest(body).text());
    of.files[digest(body).text()] = body.size();
  }

  // Uploads the blobs that the repository lacks, as clients do.
  void push_blobs(Image& of, const std::vector<std::string>& blobs) {
    for (const std::string& blob : blobs) {
      of.files[digest(blob).text()] = blob.size();
      if (fixture_.run(fixture_.registry().head_blob(fixture_.alice(), name(of.repository), digest(blob)))) continue;
      accepted(fixture_.try_push_blob(of.repository, blob));
    }
  }

  std::string new_layer(std::size_t bytes) { return fmt::format("{:<{}}", ++serial_, bytes); }

  // Pushes a manifest with a new layer, and returns it.
  std::string push_part(Image& of, const std::string& tag, std::size_t bytes, const std::string& more = "") {
    const std::string layer = new_layer(bytes);
    push_blobs(of, {"{}", "base", layer});
    std::string body = image("{}", {"base", layer}, more);
    push_manifest(of, tag, body);
    return body;
  }

  void push_release(const Team& team, int number) {
    Image one{Kind::release, team.name, team.name + "/releases", fmt::format("r{}", number)};
    one.in_production = number < team.releases;
    push_part(one, one.tag, 16);
    model_.add(one, std::numeric_limits<std::size_t>::max());
  }

  void build(const Team& team, Kind kind) {
    const bool main = kind == Kind::build;
    Image one{kind, team.name,
              main ? team.name + "/app" : fmt::format("{}/branch-{}", team.name, day / days_per_branch),
              main ? fmt::format("build-{}", day) : "latest"};
    one.pushed = day;
    const std::size_t bytes = main ? team.layer_bytes : KiB;
    const std::string body = index({push_part(one, "", bytes), push_part(one, "", bytes)});
    push_manifest(one, one.tag, body);
    if (main) accepted(fixture_.put(one.repository, "latest", body));
    if (team.uses_digests) {
      push_part(one, "", 16, R"(,"subject":)" + descriptor(oci::media_type::image_index, body));
    } else {
      push_part(one, "sha256-" + digest(body).hex() + ".sig", 16);
    }
    model_.add(one, main ? team.kept_builds : 1);
    const auto counts = [&](const Image& other) { return other.team == team.name && is_in_use(other, day - 1); };
    EXPECT_LE(model_.bytes_of(counts), team.quota) << "the scenario must stay within the quota";
  }

  void pull_releases(const Team& team) {
    const auto& releases = model_.wanted_in(team.name + "/releases");
    for (int i = day % days_per_week; i < team.releases; i += days_per_week) {
      const Image& one = *releases.at(static_cast<std::size_t>(i));
      const std::string body = fixture_.pull(one.repository, team.uses_digests ? one.manifests.front() : one.tag);
      ASSERT_EQ(digest(body).text(), one.manifests.front()) << "in use, but gone: " << one.repository << ":" << one.tag;
    }
  }

  images::Agent agent() {
    const auto access = [this](std::string, std::string) -> io::Task<Result<auth::Access>> {
      co_return fixture_.alice();
    };
    return {fixture_.node->catalog(), fixture_.registry(), fixture_.node->components().hooks, access};
  }

  void delete_all(images::RepositoryDeletion request) {
    do {
      const auto step = fixture_.run(images::delete_repositories(agent(), request));
      ASSERT_TRUE(step) << step.error().message;
      request.last = step->next;
    } while (!request.last.empty());
  }

  // Promotes each build to a repository of this week, which has no retention. The team deletes the first image on the
  // next day, and later the repository.
  void use_staging(const Team& team) {
    const int weekday = day % days_per_week;
    const std::string staging = fmt::format("{}/staging-{}", team.name, day / days_per_week);
    if (weekday == day_of_the_clean_up) {
      delete_all({.name = name(staging)});
      while (!model_.wanted_in(staging).empty()) model_.delete_oldest(staging, day);
    }
    if (weekday >= day_of_the_clean_up) return;
    Image one = *model_.wanted_in(team.name + "/app").back();
    const oci::Tag tag = oci::Tag::parse(one.tag).value();
    accepted(fixture_.run(images::copy_image(agent(), {name(one.repository), tag, name(staging), tag})));
    one.kind = Kind::promoted;
    one.repository = staging;
    model_.add(one, days_per_week);
    if (weekday != 1) return;
    const oci::Tag oldest = oci::Tag::parse(model_.wanted_in(staging).front()->tag).value();
    accepted(fixture_.run(images::delete_image(agent(), {name(staging), oldest})));
    model_.delete_oldest(staging, day);
  }

  // Deletes the oldest of the builds and releases that are in use. One team loses its whole namespace.
  void delete_by_mistake(const Team& team) {
    if (team.uses_digests) return delete_all({.name = name(team.name), .is_namespace = true});
    for (const char* repository : {"/app", "/releases"}) {
      for (const Image* one : model_.wanted_in(team.name + repository) | std::views::take(4)) {
        accepted(fixture_.remove(one->repository, one->manifests.front()));
      }
    }
  }

  void restore(std::int64_t to_ms, const Team& team) {
    node::Node& host = *fixture_.node;
    const node::Components& parts = host.components();
    const history::Caller writer{.access = fixture_.alice()};
    history::RestoreRequest request{.name_space = team.name, .to_ms = to_ms};
    do {
      history::Restorer restorer({host.catalog(), parts.plane, host.registry(), parts.hooks}, manager(), writer,
                                 request);
      const auto page = fixture_.run(restorer.run());
      ASSERT_TRUE(page) << page.error().message;
      for (const answers::RestoreItem& item : page->items) EXPECT_EQ(item.outcome, "restored") << encode_fields(item);
      request.after = page->next;
    } while (!request.after.empty());
  }

  // ---- BuildKit ----

  std::string attest(Image& of, const std::string& platform) {
    const std::string more = R"(,"artifactType":"application/vnd.docker.attestation.manifest.v1+json","subject":)" +
                             descriptor(oci::media_type::image_manifest, platform);
    std::string body = push_part(of, "", 16, more);
    of.attestations.push_back(digest(body).text());
    return body;
  }

  // Odd numbers have the form of an index.
  void export_cache(const std::string& repository, int number) {
    const std::string config = new_layer(16);
    const std::string layer = new_layer(cache_bytes);
    for (const std::string& blob : {config, layer}) accepted(fixture_.try_push_blob(repository, blob));
    const char* const form = number % 2 == 1 ? R"({{"schemaVersion":2,"manifests":[{1},{0}]}})"
                                             : R"({{"schemaVersion":2,"config":{0},"layers":[{1}]}})";
    accepted(fixture_.put(repository, "cache",
                          fmt::format(fmt::runtime(form), descriptor("application/vnd.buildkit.cacheconfig.v0", config),
                                      descriptor(layer_type, layer))));
  }

  // Sends a part of the layer every half hour, and finishes after a collection. On every second day, the caches come
  // later, so that only these bytes show that the push goes on.
  void upload_slowly_until(io::Duration end, const std::string& repository, std::string_view layer) {
    registry::Registry& registry = fixture_.registry();
    const auto upload = fixture_.run(registry.begin_upload(fixture_.alice(), name(repository), oci::Algorithm::sha256));
    const std::string id = upload.value().session;
    for (int step = 1; step <= caches_per_day; ++step) {
      wait_until(end * step / caches_per_day);
      io::MemorySource chunk(as_bytes(layer.substr(static_cast<std::size_t>(step - 1), 1)));
      accepted(fixture_.run(registry.append_upload(fixture_.alice(), name(repository), id, {}, chunk)));
      if (day % 2 == 1) export_cache(repository, step);
    }
    collect_at(end);
    for (int step = 1; step <= caches_per_day && day % 2 == 0; ++step) export_cache(repository, step);
    io::MemorySource rest(as_bytes(layer.substr(caches_per_day)));
    accepted(fixture_.run(registry.finish_upload(fixture_.alice(), name(repository), id, {}, rest, digest(layer))));
  }

  // One attestation follows its platform, and the other precedes it.
  void release_slowly_until(io::Duration end) {
    Image one{Kind::build, builders.name, builders.name + "/app", fmt::format("build-{}", day)};
    one.pushed = day;
    const std::string unchanged = fmt::format("platform {}", day / days_per_platform);
    const std::string quick = new_layer(16);
    const std::string slow = new_layer(builders.layer_bytes);
    const std::string first = image("{}", {unchanged});
    const std::string second = image("{}", {quick, slow});
    push_blobs(one, {"{}", unchanged, quick});
    if (!fixture_.run(fixture_.registry().head_manifest(fixture_.alice(), name(one.repository), digest(first))))
      accepted(fixture_.put(one.repository, digest(first).text(), first));
    one.shared = {digest(first).text()};
    one.files.insert({{digest(first).text(), first.size()}, {digest(slow).text(), slow.size()}});
    const std::string body = index({first, second, attest(one, first), attest(one, second)});
    upload_slowly_until(end, one.repository, slow);
    push_manifest(one, "", second);
    push_manifest(one, one.tag, body);
    accepted(fixture_.put(one.repository, "latest", body));
    model_.add(one, builders.kept_builds);
  }

  // ---- Checks. They ask the catalog and the disk, because a pull would count as use. ----

  void check_images() {
    auto view = fixture_.node->catalog().snapshot().value();
    const auto parsed = [](const std::string& text) { return oci::Digest::parse(text).value(); };
    for (const Image& one : model_.images()) {
      const auto has_tag = [&](const std::string& tag) {
        const auto found = view.tag(name(one.repository), oci::Tag::parse(tag).value()).value();
        return found && found->manifest.digest.text() == one.manifests.front();
      };
      const auto exists = [&](const std::string& manifest) {
        return view.manifest(name(one.repository), parsed(manifest)).value().has_value();
      };
      const auto is_stored = [&](const auto& file) { return fixture_.has_file(parsed(file.first)); };
      const std::string what = one.repository + ":" + one.tag;
      if (is_in_use(one, day)) {
        ASSERT_TRUE(has_tag(one.tag) && std::ranges::all_of(one.manifests, exists)) << "in use, but gone: " << what;
        ASSERT_TRUE(std::ranges::all_of(one.shared, exists)) << "lacks a platform: " << what;
      }
      if (std::ranges::any_of(one.attestations, exists)) {
        ASSERT_TRUE(exists(one.manifests.front())) << "an attestation outlives its index: " << what;
      }
      if (one.kind == Kind::build && one.pushed == day) {
        ASSERT_TRUE(has_tag("latest")) << "not latest: " << what;
      }
      if (must_be_restorable(one, day)) {
        ASSERT_TRUE(std::ranges::all_of(one.files, is_stored)) << "lost bytes: " << what;
      }
      if (must_be_gone(one, day)) {
        ASSERT_TRUE(std::ranges::none_of(one.manifests, exists)) << "not removed: " << what;
      }
    }
  }

  std::uint64_t& records_today(std::string_view kind) {
    return records.try_emplace(kind, static_cast<std::size_t>(days)).first->second.at(static_cast<std::size_t>(day));
  }

  void check_records() {
    auto view = fixture_.node->catalog().snapshot().value();
    ASSERT_TRUE(catalog::for_each_value(view, "", [this](const meta::KeyValue& record) -> Result<void> {
      const catalog::RecordKind* const kind = catalog::kind_of_key(record.key);
      ++records_today(kind != nullptr ? kind->key : "unknown");
      return {};
    }));
    // The total omits the links that mark the blobs of a deleted repository as gone.
    EXPECT_EQ(view.totals().value().links, 0U) << "manifests have covered these links since the morning";
    EXPECT_EQ(records_today("pushing/"), 0U) << "all pushes have ended in the morning";
    std::set<std::string> names;
    std::set<std::string> repositories;
    for (const Image& one : model_.images()) {
      names.insert(one.repository);
      if (may_be_stored(one, day - empty_repository_days)) repositories.insert(one.repository);
    }
    for (const char* kind : {"repository/", "push-guard/", "stats/"})
      EXPECT_LE(records_today(kind), repositories.size()) << kind;
    EXPECT_EQ(records_today("kind/"), names.size()) << "a hosted name stays hosted when it is empty";
  }

  std::uint64_t bytes_in(const std::string& directory) {
    std::uint64_t bytes = 0;
    const auto entries = fixture_.disk.list(directory).value();
    for (const io::DirectoryEntry& entry : entries) {
      const std::string path = directory + "/" + entry.name;
      bytes += entry.directory ? bytes_in(path) : fixture_.disk.info(path).value().size;
    }
    return bytes;
  }

  Model model_;
  int serial_ = 0;
  policy::CurrentSettings settings_{policy::Settings()};
  const std::shared_ptr<namespaces::StoredRestrictions> restrictions_ =
      std::make_shared<namespaces::StoredRestrictions>(
          std::bind_front(config::read_restrictions, config::PolicyEvidence{}));
  Fixture fixture_{options()};
  Guests guests_{fixture_, "pay"};
};

TEST_F(Year, TeamsKeepWhatTheyUseAndAreNeverRefused) {
  for (; day < days; ++day) {
    play_day();
    ASSERT_FALSE(HasFailure()) << "on day " << day;
    if (day % days_per_week == 0) fmt::print(stderr, "day {}: {} bytes are stored\n", day, stored.back());
  }
  EXPECT_GT(manager().changes_ended_early(), 0U) << "the scenario must reach the limit of the history";
  if (!full) return;
  const auto peak = [this](int from, int to) { return *std::max_element(stored.begin() + from, stored.begin() + to); };
  EXPECT_LE(peak(days * 3 / 4, days), peak(days / 4, days / 2) * 102 / 100) << "the stored bytes do not level off";
  // The second quarter still has the activity of the first day. Steady growth would add a third to the last one.
  for (const auto& [kind, counts] : records) {
    if (kind == "kind/") continue;  // It grows with the names of the branches; check_records() has its exact number.
    const auto last_quarter = counts.begin() + days * 3 / 4;
    const std::uint64_t before = *std::max_element(counts.begin() + days / 2, last_quarter);
    EXPECT_LE(*std::max_element(last_quarter, counts.end()), before * 103 / 100 + teams.size())
        << "the records of the kind " << kind << " do not level off";
  }
}

}  // namespace
}  // namespace hansa::year::year_test
