// Tests of the view: supplied references, rebuilds, and random operations compared with a simple model.
#include "catalog/view/view.h"

#include <gtest/gtest.h>

#include "catalog/query/push_parts.h"
#include "catalog/testing/fixture.h"
#include "catalog/testing/model.h"

namespace hansa::catalog::view_test {
namespace {

using testing::digest;
using testing::Fixture;
using testing::image;
using testing::index;
using testing::Model;
using testing::name;
using testing::referrer;

std::shared_ptr<oci::Manifest> large_image(Fixture& fixture) {
  std::vector<std::string> layers;
  for (int i = 0; i < 600; ++i) {
    layers.push_back("layer " + std::to_string(i));
    fixture.link("app", layers.back());
  }
  return image(layers);
}

// References over 32 KiB are omitted from the record but must still be in the view (H15).
TEST(View, LargeManifestsProtectTheirBlobs) {
  Fixture fixture;
  const auto large = large_image(fixture);
  fixture.put("app", "large", large, {"v"});
  EXPECT_TRUE(fixture.now().manifest_record(name("app"), digest("large")).value()->record.details_in_body);
  EXPECT_TRUE(fixture.now().blob(name("app"), digest("layer 599")).value()->referenced);
  EXPECT_EQ(fixture.refusal(fixture.deleting_blob("app", "layer 599")), ErrorCode::referenced);
  EXPECT_TRUE(fixture.now().unloaded(10)->empty());
  fixture.must(fixture.deleting_manifest("app", "large"));  // The tombstone reuses the loaded references.
  EXPECT_TRUE(fixture.now().unloaded(10)->empty());
  fixture.must(fixture.deleting_blob("app", "layer 599"));
  EXPECT_TRUE(fixture.now().is_referenced(digest("layer 599")).value());
  fixture.close();
  fixture.open();  // They survive a restart.
  EXPECT_TRUE(fixture.now().unloaded(10)->empty());
}

TEST(View, AnUnreadableRecordIsAppliedAndStopsTheSweepOfItsRepository) {
  for (const std::string& key :
       {keys::manifest(name("app"), digest("unreadable")), keys::tombstone(name("app"), digest("unreadable")),
        keys::tag(name("app"), oci::Tag::parse("v").value())}) {
    Fixture fixture;
    fixture.link("app", "stray");
    fixture.tick(20);
    ASSERT_EQ(fixture.candidates("app").size(), 1U);
    const meta::Commit commit{.operation = "op", .compares = {}, .puts = {{key, "not a record"}}, .deletes = {}};
    EXPECT_FALSE(fixture.conflicts(Plan{.commit = commit, .supply = std::nullopt})) << key;
    EXPECT_TRUE(fixture.candidates("app").empty()) << key;
  }
}

TEST(View, AfterARebuildARunningPushStillKeepsItsPlatform) {
  Fixture fixture;
  fixture.put("app", "platform", index({}));
  fixture.tick(1);
  fixture.close();
  fixture.open(2);
  fixture.tick(10);
  fixture.must([](const Planning& p) {
    return plan_replace(p, keys::running_push(name("app")), 0, RunningPushRecord{{}, p.view.revision()});
  });
  Snapshot view = fixture.now();
  const SweepRules rules{.age = {.measured_ms = 3'600'000}, .manifest_age = {}};
  EXPECT_TRUE(running_push_may_need(view, name("app"), fixture.candidates("app").at(0), rules).value());
}

TEST(View, AfterARebuildOnlyOldTombstonesAreSweptUntilTheBodiesAreRead) {
  Fixture fixture;
  fixture.link("app", "stray");
  const auto large = large_image(fixture);
  fixture.put("app", "large", large, {"v"});
  fixture.put("app", "deleted", large);
  fixture.must(fixture.deleting_manifest("app", "deleted"));
  fixture.tick(10);
  EXPECT_EQ(fixture.candidates("app").size(), 2u);
  fixture.close();
  fixture.open(2);
  EXPECT_EQ(fixture.candidates("app"), (std::vector{SweepItem{SweepKind::tombstone, digest("deleted"), {}}}));
  EXPECT_TRUE(fixture.now().is_referenced(digest("whatever")).value());
  EXPECT_EQ(fixture.refusal(fixture.deleting_blob("app", "layer 3")), ErrorCode::unavailable);
  const auto unloaded = fixture.now().unloaded(10).value();
  ASSERT_EQ(unloaded.size(), 2u);
  for (const auto& entry : unloaded) {
    EXPECT_EQ(entry.media_type, oci::media_type::image_manifest);
    fixture.must([&](const Planning& p) { return plan_load_references(p, entry.repository, entry.digest, large); });
  }
  EXPECT_TRUE(fixture.now().unloaded(10)->empty());
  EXPECT_TRUE(fixture.now().blob(name("app"), digest("layer 3")).value()->referenced);
  EXPECT_EQ(fixture.candidates("app").size(), 2u);  // Rewriting a tombstone does not reset its age.
  const auto again =
      fixture.submit([&](const Planning& p) { return plan_load_references(p, name("app"), digest("large"), large); });
  ASSERT_TRUE(again);
  EXPECT_FALSE(again->changed);
}

// Loading a tombstone's references rewrites it, which must not override a later blob delete (H14).
TEST(View, LoadingTombstoneDoesNotUndoLaterBlobDelete) {
  Fixture fixture;
  const auto large = large_image(fixture);
  fixture.put("app", "large", large);
  fixture.must(fixture.deleting_manifest("app", "large"));
  fixture.must(fixture.deleting_blob("app", "layer 3"));
  for (const int version : {2, 3}) {  // Load it twice.
    fixture.close();
    fixture.open(version);
    fixture.must([&](const Planning& p) { return plan_load_references(p, name("app"), digest("large"), large); });
    EXPECT_TRUE(fixture.now().unloaded(10)->empty());
    EXPECT_FALSE(fixture.now().satisfies_push(name("app"), digest("layer 3")).value());
  }
}

// Its unknown references stay protected by the tombstone for one grace period (H15).
TEST(View, DeletingManifestWithLostBodyUnblocksSweep) {
  Fixture fixture;
  const auto large = large_image(fixture);
  fixture.link("app", "other");
  fixture.put("app", "lost", large, {"v"});
  fixture.put("app", "small", image({"other"}));
  fixture.close();
  fixture.open(2);
  fixture.must(fixture.deleting_manifest("app", "small"));  // The unloaded manifest is not an index.
  EXPECT_EQ(fixture.refusal(fixture.deleting_blob("app", "other")), ErrorCode::unavailable);
  fixture.must(fixture.deleting_manifest("app", "lost"));
  fixture.must(fixture.deleting_blob("app", "other"));
  fixture.tick(9);
  EXPECT_TRUE(fixture.candidates("app").empty());
  EXPECT_TRUE(fixture.now().is_referenced(digest("whatever")).value());
  fixture.tick(1);
  EXPECT_EQ(fixture.sweep("app"), 2u);  // The tombstones.
  EXPECT_FALSE(fixture.now().is_referenced(digest("whatever")).value());
  EXPECT_EQ(fixture.sweep("app"), 601u);  // The blobs that they referenced.
}

TEST(View, UnloadedIndexBlocksDeletesOfOtherManifests) {
  Fixture fixture;
  auto list = index({"child"});
  list->annotations["note"] = std::string(max_record_details + 1, 'n');
  fixture.put("app", "child", image({}));
  fixture.put("app", "idx", list);
  fixture.close();
  fixture.open(2);
  EXPECT_EQ(fixture.refusal(fixture.deleting_manifest("app", "child")), ErrorCode::unavailable);
  fixture.must([&](const Planning& p) { return plan_load_references(p, name("app"), digest("idx"), list); });
  EXPECT_EQ(fixture.refusal(fixture.deleting_manifest("app", "child")), ErrorCode::referenced);
  fixture.close();
  fixture.open(3);
  fixture.must(fixture.deleting_manifest("app", "idx"));
}

// The Docker media type has no subject, so the same bytes are a referrer only when pushed with the OCI type.
TEST(View, ManifestKeepsItsFirstMediaTypeUntilItIsDeleted) {
  Fixture fixture;
  const auto part = [](std::string_view type, std::string_view content) {
    return R"({"mediaType":")" + std::string(type) + R"(","digest":")" + digest(content).text() + R"(","size":)" +
           std::to_string(content.size()) + "}";
  };
  const std::string body = R"({"schemaVersion":2,"config":)" + part(oci::media_type::image_config, "{}") +
                           R"(,"layers":[],"subject":)" + part(oci::media_type::image_manifest, "base") + "}";
  const auto push = [&](const char* repository, std::string_view type) {
    fixture.link(repository, "{}");
    fixture.put(repository, body, std::make_shared<oci::Manifest>(oci::parse_manifest(type, as_bytes(body)).value()));
  };
  const auto expect = [&](const char* repository, std::string_view type, std::size_t referrers) {
    auto view = fixture.now();
    EXPECT_EQ(view.manifest(name(repository), digest(body)).value()->media_type, type) << repository;
    const auto list = view.list_referrers(name(repository), digest("base"), {}, std::nullopt, 10, MiB);
    EXPECT_EQ(list->referrers.size(), referrers) << repository;
  };
  push("app", oci::media_type::docker_manifest);
  push("app", oci::media_type::image_manifest);
  push("deleted", oci::media_type::docker_manifest);
  fixture.must(fixture.deleting_manifest("deleted", body));
  push("deleted", oci::media_type::image_manifest);
  push("back", oci::media_type::image_manifest);
  push("back", oci::media_type::docker_manifest);
  const auto expect_all = [&] {
    expect("app", oci::media_type::docker_manifest, 0);
    expect("deleted", oci::media_type::image_manifest, 1);
    expect("back", oci::media_type::image_manifest, 1);
  };
  expect_all();
  fixture.close();
  fixture.open(2);  // A rebuilt view gives the same results.
  expect_all();
}

// Returns the results of many queries, for every id in the model, as text.
std::string answers(Fixture& fixture, const Model& model) {
  std::string all;
  Snapshot view = fixture.now();
  const auto yes = [&all](const auto& value) { all += value.value() ? '1' : '0'; };
  for (const std::string repository : Model::repositories) {
    const auto n = name(repository);
    const auto state = view.repository_state(n).value();
    if (state) {
      all += "\n" + repository + " m" + std::to_string(state->manifests) + " t" + std::to_string(state->tags) + " l" +
             std::to_string(state->links) + " g" + std::to_string(state->tombstones) + " ";
    }
    for (const std::string& id : model.all_ids()) {
      const auto d = digest(id);
      all += ' ';
      yes(view.satisfies_push(n, d));
      yes(view.is_child(n, d));
      yes(view.is_manifest_retained(n, d));
      const auto present = view.blob(n, d).value();
      all += present ? std::to_string(present->size) + present->media_type.substr(0, 1) : "-";
      const auto manifest = view.manifest(n, d).value();
      all += manifest ? std::to_string(manifest->create) + "/" + std::to_string(manifest->mod) : "-";
      for (const auto& entry : view.list_referrers(n, d, {}, std::nullopt, 100, MiB)->referrers) {
        all += "<" + entry.manifest.digest.hex().substr(0, 4);
      }
    }
    for (const auto& text : view.list_tags(n, "", 100)->names) all += " " + text;
  }
  for (const auto& text : view.list_repositories("", 100)->names) all += " " + text;
  for (const std::string& id : model.all_ids()) yes(view.is_referenced(digest(id)));
  const auto totals = view.totals().value();
  all += " " + std::to_string(totals.repositories) + "," + std::to_string(totals.manifests) + "," +
         std::to_string(totals.tags) + "," + std::to_string(totals.links);
  return all;
}

// Applies one random operation to the catalog and the model, which must agree on whether it is allowed.
void step(Fixture& fixture, Model& model, sim::SimRandom& random) {
  const std::string repository = model.draw_repository(random);
  const std::string content = model.draw_blob(random);
  const std::string id = model.draw_manifest(random);
  const std::string tag = model.draw_tag(random);
  const auto agree = [&](const char* what, bool allowed, const Planner& planner) {
    const auto done = fixture.submit(planner);
    EXPECT_EQ(done.has_value(), allowed) << what << " " << repository << " " << content << " " << id << " " << tag
                                         << (done ? "" : describe(done.error()));
  };
  switch (random.below(10)) {
    case 0:
    case 1: model.link(repository, content); return fixture.link(repository, content);
    case 2:
    case 3:
    case 4:
      return agree("put", model.put(repository, id, tag), fixture.putting(repository, id, model.manifest(id), {tag}));
    case 5: {
      const std::string from = model.draw_repository(random);
      return agree("mount", model.mount(repository, from, content), fixture.mounting(repository, from, content));
    }
    case 6: return agree("delete tag", model.delete_tag(repository, tag), fixture.deleting_tag(repository, tag));
    case 7:
      return agree("delete manifest", model.delete_manifest(repository, id), fixture.deleting_manifest(repository, id));
    case 8:
      return agree("delete blob", model.delete_blob(repository, content), fixture.deleting_blob(repository, content));
    default:
      if (!random.one_in(3)) {
        model.tick();
        return fixture.tick();
      }
      EXPECT_EQ(fixture.sweep(repository), model.sweep(repository)) << "sweep " << repository;
  }
}

void compare(Fixture& fixture, const Model& model) {
  Snapshot view = fixture.now();
  for (const std::string repository : Model::repositories) {
    const auto n = name(repository);
    for (const std::string& id : model.all_ids()) {
      const auto d = digest(id);
      EXPECT_EQ(view.blob(n, d)->has_value(), model.present(repository, id)) << repository << " " << id;
      EXPECT_EQ(view.manifest(n, d)->has_value(), model.has_manifest(repository, id)) << repository << " " << id;
    }
    EXPECT_EQ(view.list_tags(n, "", 100)->names, model.tags(repository)) << repository;
  }
  for (const std::string& id : model.all_ids()) {
    EXPECT_EQ(view.is_referenced(digest(id)).value(), model.is_referenced(id)) << id;
  }
}

TEST(View, RandomOperationsAgreeWithThePlainModel) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Fixture fixture;
    Model model;
    sim::SimRandom random(seed);
    for (int i = 0; i < 600 && !::testing::Test::HasFailure(); ++i) {
      SCOPED_TRACE("step " + std::to_string(i));
      step(fixture, model, random);
      if (i % 10 == 0) compare(fixture, model);
    }
    compare(fixture, model);
    EXPECT_GT(model.swept(), 0u) << "this seed swept nothing, so it tests too little";
    // Rebuilding the tables from the records gives the same answers.
    const std::string before = answers(fixture, model);
    fixture.close();
    fixture.open(2);
    EXPECT_EQ(answers(fixture, model), before);
  }
}

}  // namespace
}  // namespace hansa::catalog::view_test
