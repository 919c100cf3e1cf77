// A test fixture with a whole node on a simulated machine, and helpers for pushing and pulling.
//
//   Fixture fixture;
//   fixture.push_image("team/app", "v1", {"layer"});
//   fixture.crash(); fixture.start();
//   EXPECT_EQ(fixture.pull("team/app", "v1"), ...);
//
// Background work runs only while virtual time passes, in run_for() and ticks(). Garbage collection runs only in
// collect(). The user "alice" may do everything, "bob" may read, "carol" may read and update, and anonymous callers may
// do nothing.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "host/node/node.h"
#include "sim/ports/bucket_model.h"
#include "sim/ports/clock.h"
#include "sim/ports/disk.h"
#include "sim/ports/random.h"
#include "sim/ports/world.h"
#include "store/meta/log/bucket_log.h"

namespace hansa::node::testing {

inline oci::RepositoryName name(std::string_view text) {
  return oci::RepositoryName::parse(text).value();
}
inline oci::Reference ref(std::string_view text) {
  return oci::parse_reference(text).value();
}
inline oci::Digest digest(std::string_view content) {
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(content));
}

inline constexpr std::string_view layer_type = "application/vnd.oci.image.layer.v1.tar";

inline std::string descriptor(std::string_view type, std::string_view content) {
  return R"({"mediaType":")" + std::string(type) + R"(","digest":")" + digest(content).text() + R"(","size":)" +
         std::to_string(content.size()) + "}";
}

// Returns an image manifest. `more` holds additional JSON members and starts with a comma.
inline std::string image(std::string_view config, const std::vector<std::string>& layers, std::string_view more = "") {
  std::string list;
  for (const auto& layer : layers) list += (list.empty() ? "" : ",") + descriptor(layer_type, layer);
  return R"({"schemaVersion":2,"mediaType":")" + std::string(oci::media_type::image_manifest) + R"(","config":)" +
         descriptor(oci::media_type::image_config, config) + R"(,"layers":[)" + list + "]" + std::string(more) + "}";
}
inline std::string index(const std::vector<std::string>& manifests) {
  std::string list;
  for (const auto& body : manifests) {
    list += (list.empty() ? "" : ",") + descriptor(oci::media_type::image_manifest, body);
  }
  return R"({"schemaVersion":2,"mediaType":")" + std::string(oci::media_type::image_index) + R"(","manifests":[)" +
         list + "]}";
}

// The access policy of the test users. Only alice can see hidden repositories.
class Rights final : public auth::AccessPolicy {
 public:
  std::set<oci::RepositoryName> hidden;
  std::set<std::string> creators;  // Additional users who may read and create.
  bool allows(const auth::Identity& who, auth::Action action, const oci::RepositoryName& where) const override {
    if (who.user == "alice") return true;
    if (hidden.contains(where)) return false;
    if (creators.contains(who.user)) return action == auth::Action::read || action == auth::Action::create;
    if (who.user == "carol") return action == auth::Action::read || action == auth::Action::update;
    return who.user == "bob" && action == auth::Action::read;
  }
  bool is_admin(const auth::Identity& who) const override { return who.user == "alice"; }
};

inline Options small_options() {
  Options options;
  options.root = "/data";
  options.gc.grace = std::chrono::seconds(8);  // Makes a GC tick one second long.
  options.gc.interval = std::chrono::hours(24 * 365);
  options.own_metadata_thread = false;
  return options;
}
// Returns the options of a stateless node without peers or background work.
inline Options bucket_options() {
  Options options = small_options();
  options.cluster.emplace().cluster = "test";
  options.bucket.emplace().member = false;
  options.bucket->stores["default"] = {};
  return options;
}
inline constexpr io::Duration tick = std::chrono::seconds(1);

// Yields its bytes, waits for `pause` of virtual time, and then fails if `breaks` is set or else ends.
class SlowSource final : public io::ByteSource {
 public:
  SlowSource(std::string bytes, io::Duration pause, bool breaks)
      : bytes_(std::move(bytes)), pause_(pause), breaks_(breaks) {}
  io::Task<Result<std::size_t>> read(Bytes out) override;

 private:
  std::string bytes_;
  io::Duration pause_;
  bool breaks_;
  bool given_ = false;
};
inline io::Task<Result<std::size_t>> SlowSource::read(Bytes out) {
  if (!std::exchange(given_, true) && !bytes_.empty()) {
    const std::size_t count = std::min(out.size(), bytes_.size());
    std::ranges::copy(as_bytes(bytes_).first(count), out.begin());
    co_return count;
  }
  HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pause_));
  if (breaks_) co_return make_error(ErrorCode::disconnected, "the client disconnected");
  co_return std::size_t{0};
}

class Fixture {
 public:
  explicit Fixture(Options options = small_options(), std::uint64_t seed = 1, bool started = true)
      : world({.seed = seed}), options_(std::move(options)) {
    if (started) start();
  }
  ~Fixture() {
    if (node) stop();
  }

  Result<void> try_start() {
    Ports ports{.disk = disk, .clock = clock, .random = random, .executor = executor, .log = log};
    if (options_.bucket) {
      options_.bucket->node = random.hex(8);
      ports.stores["default"] = &bucket_client_;
      ports.commit_log = &commit_log_;
    }
    HANSA_TRY(node, sim::run(world, executor, Node::start(ports, options_)));
    return {};
  }
  void start() {
    auto started = try_start();
    ASSERT_TRUE(started) << describe(started.error());
  }
  void stop() {
    sim::run(world, executor, node->stop());
    node.reset();
  }
  // Simulates an abrupt end of the process with the given data loss. The disk is usable again afterwards.
  void end(sim::Loss loss) {
    disk.stop(loss);
    if (node) stop();
    disk.clear_faults();
    disk.start();
  }
  void crash() { end(sim::Loss::unsynced); }
  void kill() { end(sim::Loss::nothing); }
  void restart() {
    stop();
    start();
  }
  void restart(Options options) {
    stop();
    options_ = std::move(options);
    start();
  }

  Options& options() { return options_; }  // Those of the next start.

  void run_for(io::Duration duration) { world.run_for(duration); }
  // Runs until `n` more GC ticks have begun.
  void ticks(int n) { run_for(tick * n + std::chrono::milliseconds(20 * n)); }
  void collect() {
    auto done = run(node->collect());
    ASSERT_TRUE(done) << describe(done.error());
  }

  template <class T>
  T run(io::Task<T> task) {
    return sim::run(world, executor, std::move(task));
  }
  void run(io::Task<void> task) { sim::run(world, executor, std::move(task)); }
  registry::Registry& registry() { return node->registry(); }
  auth::Access as(std::string user) const { return {auth::Identity{.user = std::move(user), .groups = {}}, rights}; }
  auth::Access alice() const { return as("alice"); }
  auth::Access bob() const { return as("bob"); }
  auth::Access anonymous() const { return as(""); }

  // ---- pushes -----------------------------------------------------------------------------------------------------

  Result<oci::Digest> try_push_blob(std::string_view repository, const std::string& content) {
    io::MemorySource source(as_bytes(content));
    HANSA_RETURN_IF_ERROR(run(registry().push_blob(alice(), name(repository), digest(content), source)));
    return digest(content);
  }
  oci::Digest push_blob(std::string_view repository, const std::string& content) {
    auto pushed = try_push_blob(repository, content);
    EXPECT_TRUE(pushed) << describe(pushed.error());
    return digest(content);
  }
  static registry::ManifestPush manifest(std::string_view reference, std::string body, std::string_view type = {}) {
    const bool is_index = body.find("\"manifests\"") != std::string::npos;
    if (type.empty()) type = is_index ? oci::media_type::image_index : oci::media_type::image_manifest;
    return {.reference = ref(reference),
            .tags = {},
            .media_type = std::string(type),
            .body = std::move(body),
            .if_match = {}};
  }
  Result<registry::ManifestPushed> put(std::string_view repository, registry::ManifestPush push) {
    return run(registry().put_manifest(alice(), name(repository), std::move(push)));
  }
  Result<registry::ManifestPushed> put(std::string_view repository, std::string_view reference, std::string body) {
    return put(repository, manifest(reference, std::move(body)));
  }
  // Pushes an image under `tag`, or by digest if `tag` is empty. Returns the manifest.
  std::string push_image(std::string_view repository, std::string_view tag, const std::vector<std::string>& layers,
                         std::string_view more = "") {
    const std::string config = "{}";
    push_blob(repository, config);
    for (const auto& layer : layers) push_blob(repository, layer);
    std::string body = image(config, layers, more);
    auto pushed = put(repository, tag.empty() ? digest(body).text() : std::string(tag), body);
    EXPECT_TRUE(pushed) << describe(pushed.error());
    return body;
  }
  Result<void> remove(std::string_view repository, std::string_view reference) {
    return run(registry().delete_manifest(alice(), name(repository), ref(reference)));
  }

  // ---- pulls ------------------------------------------------------------------------------------------------------

  // Return the content, or the name of the error code.
  std::string pull(std::string_view repository, std::string_view reference) {
    auto got = run(registry().get_manifest(alice(), name(repository), ref(reference)));
    return got ? *got->body : std::string(to_string(got.error().code));
  }
  std::string pull_blob(std::string_view repository, const oci::Digest& wanted) {
    auto got = run(registry().get_blob(alice(), name(repository), wanted));
    if (!got) return std::string(to_string(got.error().code));
    std::string bytes(got->head.size, '\0');
    auto read = run(got->reader->read(0, Bytes(reinterpret_cast<std::byte*>(bytes.data()), bytes.size())));
    return read ? bytes : std::string(to_string(read.error().code));
  }
  bool has_file(const oci::Digest& wanted) {
    return disk.info("/data/blobs/sha256/" + wanted.hex().substr(0, 2) + "/" + wanted.hex()).has_value();
  }

  sim::World world;
  sim::SimExecutor executor{world, "node"};
  sim::SimClock clock{world, "node"};
  sim::SimDisk disk{world, "node"};
  sim::SimRandom random{world.random("node/random")};
  NullLogger log;
  std::shared_ptr<Rights> rights = std::make_shared<Rights>();
  sim::BucketModel bucket{executor, 1};  // Used only with bucket_options().
  std::unique_ptr<Node> node;

 private:
  Options options_;
  sim::BucketClient bucket_client_{bucket, "node"};
  meta::log::BucketLog commit_log_{bucket_client_, "_hansa/test/"};
};

// The base of tests that run on several blob planes. The parameter is "disk" or "bucket".
class PlaneTest : public ::testing::TestWithParam<std::string> {
 public:
  static std::string plane_name(const ::testing::TestParamInfo<std::string>& info) { return info.param; }

 protected:
  Fixture fixture{GetParam() == "bucket" ? bucket_options() : small_options()};
};

// Checks that `result` is an error with the given code and, if specified, subject.
template <class T>
::testing::AssertionResult fails_with(const Result<T>& result, ErrorCode code, Subject subject = Subject::none) {
  if (result) return ::testing::AssertionFailure() << "succeeded";
  const bool same = result.error().code == code && (subject == Subject::none || result.error().subject == subject);
  if (same) return ::testing::AssertionSuccess();
  return ::testing::AssertionFailure() << describe(result.error());
}

}  // namespace hansa::node::testing
