// Injects a disk error or a power failure at every disk call of pushes, deletes and garbage collection. Nothing
// acknowledged may be lost, no operation may be partly visible, and a retry must succeed.
#include "host/node/testing/fixture.h"

namespace hansa::node::testing::failures_test {
namespace {

const std::string app = "team/app";
const std::string config = "{}";
const std::string nothing(to_string(ErrorCode::not_found));

// Expects the manifest and all its blobs to be present (P2).
void expect_whole(Fixture& fixture, const std::string& reference, const std::string& body,
                  const std::vector<std::string>& layers) {
  EXPECT_EQ(fixture.pull(app, reference), body);
  EXPECT_EQ(fixture.pull_blob(app, digest(config)), config);
  for (const auto& layer : layers) EXPECT_EQ(fixture.pull_blob(app, digest(layer)), layer);
}

// Each script has three steps: prepare() sets up the state, act() runs while the disk fails, and check() verifies the
// state after the next start.
class Push {
 public:
  void prepare(Fixture& fixture) { (void)fixture; }
  void act(Fixture& fixture) {
    layer_done_ = fixture.try_push_blob(app, layer_).has_value();
    config_done_ = fixture.try_push_blob(app, config).has_value();
    manifest_done_ = fixture.put(app, "v1", image(config, {layer_})).has_value();
  }
  void check(Fixture& fixture) {
    if (layer_done_) {
      EXPECT_EQ(fixture.pull_blob(app, digest(layer_)), layer_);
    }
    if (config_done_) {
      EXPECT_EQ(fixture.pull_blob(app, digest(config)), config);
    }
    if (manifest_done_ || fixture.pull(app, "v1") != nothing)
      expect_whole(fixture, "v1", image(config, {layer_}), {layer_});
    const std::string pushed = fixture.push_image(app, "v1", {layer_});
    EXPECT_EQ(fixture.pull(app, "v1"), pushed);
  }

 private:
  const std::string layer_ = "the layer";
  bool layer_done_ = false;
  bool config_done_ = false;
  bool manifest_done_ = false;
};

class Retag {
 public:
  void prepare(Fixture& fixture) {
    old_ = fixture.push_image(app, "v1", {"old"});
    new_ = fixture.push_image(app, "", {"new"});
  }
  void act(Fixture& fixture) { done_ = fixture.put(app, "v1", new_).has_value(); }
  void check(Fixture& fixture) {
    const bool moved = done_ || fixture.pull(app, "v1") == new_;
    expect_whole(fixture, "v1", moved ? new_ : old_, {moved ? "new" : "old"});
    expect_whole(fixture, digest(old_).text(), old_, {"old"});
    ASSERT_TRUE(fixture.put(app, "v1", new_));
    EXPECT_EQ(fixture.pull(app, "v1"), new_);
  }

 private:
  std::string old_;
  std::string new_;
  bool done_ = false;
};

class DeleteTag {
 public:
  void prepare(Fixture& fixture) {
    body_ = fixture.push_image(app, "v1", {"one"});
    ASSERT_TRUE(fixture.put(app, "v2", body_));
  }
  void act(Fixture& fixture) { done_ = fixture.remove(app, "v1").has_value(); }
  void check(Fixture& fixture) {
    if (done_ || fixture.pull(app, "v1") == nothing) {
      EXPECT_EQ(fixture.pull(app, "v1"), nothing);
    } else {
      expect_whole(fixture, "v1", body_, {"one"});
      EXPECT_TRUE(fixture.remove(app, "v1"));
    }
    expect_whole(fixture, "v2", body_, {"one"});
  }

 private:
  std::string body_;
  bool done_ = false;
};

// Deleting a manifest also deletes its tags.
class DeleteManifest {
 public:
  void prepare(Fixture& fixture) {
    body_ = fixture.push_image(app, "v1", {"one", "base"});
    ASSERT_TRUE(fixture.put(app, "v2", body_));
    other_ = fixture.push_image(app, "v3", {"two", "base"});
  }
  void act(Fixture& fixture) { done_ = fixture.remove(app, digest(body_).text()).has_value(); }
  void check(Fixture& fixture) {
    const bool gone = done_ || fixture.pull(app, digest(body_).text()) == nothing;
    for (const std::string& reference : {std::string("v1"), std::string("v2"), digest(body_).text()}) {
      EXPECT_EQ(fixture.pull(app, reference), gone ? nothing : body_) << reference;
    }
    if (!gone) {
      EXPECT_TRUE(fixture.remove(app, digest(body_).text()));
    }
    expect_whole(fixture, "v3", other_, {"two", "base"});
  }

 private:
  std::string body_;
  std::string other_;
  bool done_ = false;
};

// Runs garbage collection cycle number `round`. The first cycle removes the records, the next removes the blobs once
// the tombstones are old enough, and the last empties the trash.
template <int round>
class Collect {
 public:
  void prepare(Fixture& fixture) {
    kept_ = fixture.push_image(app, "v1", {"kept", "base"});
    gone_ = fixture.push_image(app, "v2", {"gone", "base"});
    fixture.push_blob(app, "loose");
    ASSERT_TRUE(fixture.remove(app, digest(gone_).text()));
    for (int done = 1; done < round; ++done) collect_later(fixture);
    fixture.ticks(past_grace);
  }
  void act(Fixture& fixture) { (void)fixture.run(fixture.node->collect()); }
  void check(Fixture& fixture) {
    expect_whole(fixture, "v1", kept_, {"kept", "base"});
    EXPECT_EQ(fixture.pull(app, digest(gone_).text()), nothing);
    for (int i = 0; i < 4; ++i) collect_later(fixture);
    for (const char* blob : {"gone", "loose"}) EXPECT_FALSE(fixture.has_file(digest(blob))) << blob;
    expect_whole(fixture, "v1", kept_, {"kept", "base"});
  }

 private:
  static constexpr int past_grace = 12;  // In GC ticks.
  static void collect_later(Fixture& fixture) {
    fixture.ticks(past_grace);
    fixture.collect();
  }
  std::string kept_;
  std::string gone_;
};

template <class Script>
class FailureTest : public ::testing::Test {
 protected:
  // For n = 1, 2, ... fails the n-th disk call (and all later ones if `permanent`), then restarts the node and checks
  // it. Stops when the script makes fewer than n calls. Each n is tried `draws` times, with different unsynced writes
  // lost or torn.
  void fail_every_call(sim::Loss loss, bool permanent, ErrorCode code, std::uint64_t draws = 1) {
    constexpr std::uint64_t max_calls = 5000;
    std::uint64_t n = 0;
    for (bool hit = true; hit;) {
      ++n;
      ASSERT_LT(n, max_calls) << "the script never ends";
      for (std::uint64_t draw = 0; draw < draws; ++draw) {
        SCOPED_TRACE("disk call " + std::to_string(n) + ", draw " + std::to_string(draw));
        Fixture fixture(small_options(), n * draws + draw);
        Script script;
        script.prepare(fixture);
        const std::uint64_t before = fixture.disk.calls(sim::Call::any);
        fixture.disk.fail({.call = sim::Call::any, .nth = n, .code = code, .permanent = permanent});
        script.act(fixture);
        hit = fixture.disk.calls(sim::Call::any) >= before + n;
        fixture.end(loss);
        ASSERT_NO_FATAL_FAILURE(fixture.start());
        script.check(fixture);
        if (this->HasFailure()) return;
      }
    }
    EXPECT_GT(n, 2U) << "the script makes too few disk calls";
    this->RecordProperty("calls", static_cast<int>(n));
  }
};

using Scripts = ::testing::Types<Push, Retag, DeleteTag, DeleteManifest, Collect<1>, Collect<2>, Collect<3>>;
TYPED_TEST_SUITE(FailureTest, Scripts);

TYPED_TEST(FailureTest, PowerCutBetweenAnyTwoDiskCallsLosesNothingAcknowledged) {
  this->fail_every_call(sim::Loss::unsynced, true, ErrorCode::io, 4);
}

TYPED_TEST(FailureTest, KillBetweenAnyTwoDiskCallsLosesNothingAcknowledged) {
  this->fail_every_call(sim::Loss::nothing, true, ErrorCode::io);
}

TYPED_TEST(FailureTest, AnyOneFailedDiskCallBeforeAPowerCutLosesNothingAcknowledged) {
  this->fail_every_call(sim::Loss::unsynced, false, ErrorCode::io);
}

TYPED_TEST(FailureTest, FullDiskAtAnyCallLosesNothingAcknowledged) {
  this->fail_every_call(sim::Loss::unsynced, false, ErrorCode::out_of_space);
}

// Whichever disk call fails during startup, the next start must succeed with all data.
TEST(FailedStart, DiskErrorDuringStartupLosesNothing) {
  std::uint64_t n = 0;
  for (bool hit = true; hit;) {
    ++n;
    ASSERT_LT(n, 1000U) << "the start never ends";
    Fixture fixture(small_options(), n);
    const std::string body = fixture.push_image("team/app", "v1", {"one"});
    fixture.kill();
    const std::uint64_t before = fixture.disk.calls(sim::Call::any);
    fixture.disk.fail({.call = sim::Call::any, .nth = n, .permanent = true});
    (void)fixture.try_start();
    hit = fixture.disk.calls(sim::Call::any) >= before + n;
    fixture.crash();
    fixture.start();
    EXPECT_EQ(fixture.pull("team/app", "v1"), body) << "disk call " << n;
  }
}

}  // namespace
}  // namespace hansa::node::testing::failures_test
