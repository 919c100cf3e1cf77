// Compares the tables of a reloaded replica with those of a replica that applied every change.
#include "store/meta/sqlite/replica.h"

#include <gtest/gtest.h>

#include "catalog/testing/fixture.h"
#include "catalog/testing/model.h"

namespace hansa::catalog::replica_test {
namespace {

using testing::digest;
using testing::Fixture;
using testing::Model;
using testing::name;

// A replica in its own database file.
struct TestReplica {
  explicit TestReplica(Fixture& fixture, const std::string& file) {
    meta::sqlite::DatabaseOptions options;
    options.path = "/data/" + file;
    replica = meta::sqlite::Replica::open(fixture.disk, fixture.clock, fixture.log, options, {&view}).value();
  }
  View view;
  std::unique_ptr<meta::sqlite::Replica> replica;
};

// Returns all rows of a query as text.
std::string rows(TestReplica& copy, std::string_view sql, int columns) {
  std::string all;
  const auto read = copy.replica->read().value();
  auto statement = read->connection().prepare(sql).value();
  while (statement.step().value()) {
    for (int i = 0; i < columns; ++i) {
      const auto bytes = statement.column_blob(i);
      all += std::string(as_text(bytes)) + "|";
    }
    all += "\n";
  }
  return all;
}

// Dumps the tables with interned ids resolved. Omits `lost` and `touched`, which depend on when a replica was loaded.
std::string tables(TestReplica& copy) {
  constexpr std::string_view digest_of = "(SELECT hex(name) FROM catalog_digest WHERE id=";
  const auto resolved = [digest_of](std::string_view column) {
    return "ifnull(" + std::string(digest_of) + std::string(column) + "),'-')";
  };
  std::string all =
      rows(copy, "SELECT name, manifests, tags, links, tombstones, unloaded FROM catalog_repo ORDER BY name", 6);
  all += rows(copy, "SELECT * FROM catalog_total", 4);
  all += rows(copy,
              "SELECT name, tagged, untagged, kept, waiting, unattached, unloaded FROM catalog_usage "
              "WHERE tagged OR untagged OR kept OR waiting OR unattached ORDER BY name",
              7);
  all += rows(copy, "SELECT name, unattached FROM catalog_repo ORDER BY name", 2);
  all += rows(copy,
              "SELECT r.name, " + resolved("h.digest") + ", manifest_create, manifest_mod, tombstone_mod, loaded, " +
                  resolved("h.subject") +
                  ", is_index, size FROM catalog_parent h JOIN catalog_repo r ON r.id=h.repo "
                  "ORDER BY 1, 2",
              9);
  all += rows(copy,
              "SELECT r.name, " + resolved("f.digest") + ", " + resolved("h.digest") +
                  ", kind, f.size FROM catalog_ref f JOIN "
                  "catalog_repo r ON r.id=f.repo JOIN catalog_parent h ON h.id=f.parent ORDER BY 1, 2, 3, 4",
              5);
  all += rows(copy,
              "SELECT r.name, " + resolved("f.subject") +
                  ", hex(f.name), artifact_type FROM catalog_referrer f JOIN "
                  "catalog_repo r ON r.id=f.repo ORDER BY 1, 2, 3",
              4);
  all += rows(copy,
              "SELECT r.name, t.name, " + resolved("t.digest") +
                  ", mod FROM catalog_tag t JOIN catalog_repo r ON "
                  "r.id=t.repo ORDER BY 1, 2",
              4);
  all += rows(copy,
              "SELECT r.name, " + resolved("l.digest") +
                  ", mod, size, gone FROM catalog_link l JOIN catalog_repo r ON "
                  "r.id=l.repo ORDER BY 1, 2",
              5);
  return all + rows(copy, "SELECT hex(name) FROM catalog_digest ORDER BY 1", 1);
}

void step(Fixture& fixture, Model& model, sim::SimRandom& random) {
  const std::string repository = model.draw_repository(random);
  const std::string content = model.draw_blob(random);
  const std::string id = model.draw_manifest(random);
  const std::string tag = model.draw_tag(random);
  // Rejected operations are expected.
  const auto submit = [&fixture](const Planner& planner) { (void)fixture.submit(planner).has_value(); };
  switch (random.below(9)) {
    case 0:
    case 1: return fixture.link(repository, content);
    case 2:
    case 3:
    case 4: return submit(fixture.putting(repository, id, model.manifest(id), {tag}));
    case 5: return submit(fixture.deleting_tag(repository, tag));
    case 6: return submit(fixture.deleting_manifest(repository, id));
    case 7: return submit(fixture.deleting_blob(repository, content));
    default:
      if (random.one_in(2)) return fixture.tick();
      (void)model.sweep(repository);
      (void)fixture.sweep(repository);
  }
}

Revision load(TestReplica& copy, Fixture& fixture, std::size_t page_size) {
  const auto now = fixture.store->snapshot().value();
  EXPECT_TRUE(copy.replica->begin_load());
  std::string after;
  while (true) {
    const auto page = now->range("", after, page_size).value();
    if (page.empty()) break;
    after = page.back().key;
    EXPECT_TRUE(copy.replica->load(page));
  }
  EXPECT_TRUE(copy.replica->finish_load(now->revision(), "origin"));
  return now->revision();
}

TEST(CatalogCopy, ReloadedReplicaMatchesIncrementalReplica) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Fixture fixture;
    Model model;
    sim::SimRandom random(seed);
    TestReplica following(fixture, "following.db");
    TestReplica loaded(fixture, "loaded.db");
    const auto feed = [&following](const meta::ChangeSet& changes) {
      EXPECT_TRUE(following.replica->apply(std::span(&changes, 1)));
    };
    const auto subscription = fixture.store->follow(0, feed).value();
    for (int round = 0; round < 6; ++round) {
      for (int i = 0; i < 50; ++i) step(fixture, model, random);
      const Revision at = load(loaded, fixture, 1 + seed * 7);
      ASSERT_EQ(following.replica->position().revision, at);
      ASSERT_EQ(tables(loaded), tables(following));
      EXPECT_EQ(loaded.replica->sums({}).value().sums, following.replica->sums({}).value().sums);
    }
    EXPECT_NE(rows(following, "SELECT 1 FROM catalog_parent WHERE tombstone_mod>0", 1), "")
        << "this seed created no tombstone";
  }
}

// No record shows when a tag was deleted while the replica was not following, so the age must start at the reload.
TEST(CatalogCopy, ReloadRestartsManifestAges) {
  Fixture fixture;
  TestReplica copy(fixture, "copy.db");
  fixture.link("app", "layer");
  fixture.put("app", "m", testing::image({"layer"}), {"t"});
  load(copy, fixture, 1);
  for (int i = 0; i < 5; ++i) fixture.link("app", "later " + std::to_string(i));
  fixture.must(fixture.deleting_tag("app", "t"));
  const Revision at = load(copy, fixture, 1);
  EXPECT_EQ(rows(copy, "SELECT lost FROM catalog_parent", 1), std::to_string(at) + "|\n");
}

}  // namespace
}  // namespace hansa::catalog::replica_test
