// Runs the contract for blobs that are not stored yet on the members of a disk cluster, and on a node on a bucket.
#include "store/blob/testing/read_contract.h"

#include "base/io/rate_limiter.h"
#include "catalog/placement/placement.h"
#include "host/node/testing/bucket_cluster.h"

namespace hansa::blob::read_contract {
namespace {

namespace fixture = registry::testing;

std::string content_of(std::size_t size, char variant) {
  std::string content(size, variant);
  for (std::size_t at = 1000; at < size; at += 1000) content[at] = static_cast<char>(at / 1000);
  return content;
}

std::string damaged(std::string content) {
  content[5] ^= 1;
  return content;
}

template <class Member>
io::Task<void> pull_at(Member& member, std::string repository, std::string content, std::shared_ptr<Progress> pull) {
  const auto got =
      co_await member.registry->get_blob(member.alice(), fixture::name(repository), fixture::digest(content));
  std::string piece(64 * KiB, '\0');
  while (got && pull->received < content.size()) {
    const auto count = co_await got->reader->read(pull->received, std::as_writable_bytes(std::span(piece)));
    if (!count) break;
    if (content.compare(pull->received, *count, piece, 0, *count) != 0) pull->has_wrong_bytes = true;
    pull->received += *count;
  }
  pull->has_ended = true;
}

template <class Member>
std::function<Progress()> begin_pull_at(Member& member, const std::string& repository, const std::string& content) {
  const auto pull = std::make_shared<Progress>();
  member.scope->spawn("pull", pull_at(member, repository, content, pull));
  return [pull] { return *pull; };
}

// n1 and n2 have the replicas. n3 backfills the blob, or makes an extra copy if the layout has only two replicas.
class DiskMember final : public ReadingNode {
 public:
  explicit DiskMember(std::uint64_t replicas) {
    cluster_.set_layout({"n1", "n2", "n3"}, 2, replicas);
    cluster_.settle();
    world().run_for(std::chrono::seconds(2));
  }

  sim::World& world() override { return cluster_.shared.world; }
  sim::SimDisk& disk() override { return cluster_["n3"].disk; }
  void publish(std::size_t size) override {
    const catalog::Placement placement(cluster_.shared.now().layout().value()->record);
    do {
      content_ = content_of(size, ++variant_);
      digest_ = fixture::digest(content_);
    } while (placement.is_partial() && placement.assigns("n3", digest_));
    repair();
    ASSERT_TRUE(cluster_["n1"].push_blob("app", content_));
    ASSERT_TRUE(cluster_["n3"].run(cluster_["n3"].blobs->drop(digest_, [] { return true; })));
    cluster_.network.set_rate(io::NodeId("n3"), origin_rate);
  }
  // The checksums match the wrong content.
  void damage() override {
    const std::string wrong = damaged(content_);
    disk::ChunkSummer summer;
    summer.update(as_bytes(wrong));
    const std::string path = fixture::Member::path_of(digest_);
    for (const char* const id : {"n1", "n2"}) {
      cluster_.stop(id, false);
      overwrite(cluster_[id].disk, path, wrong);
      overwrite(cluster_[id].disk, path + ".crc", disk::encode_sidecar(digest_, wrong.size(), summer.sums()));
      cluster_[id].start();
    }
    cluster_.settle();
  }
  void repair() override {
    for (const char* const id : {"n1", "n2"}) ASSERT_TRUE(cluster_[id].run(cluster_[id].blobs->put(digest_, content_)));
  }
  void set_origin_away(bool is_away) override {
    for (const char* const id : {"n1", "n2"}) is_away ? cluster_.stop(id, false) : cluster_[id].start();
  }
  std::function<Progress()> begin_pull(const std::string& repository) override {
    return begin_pull_at(cluster_["n3"], repository, content_);
  }

 private:
  static void overwrite(sim::SimDisk& on, const std::string& path, const std::string& bytes) {
    const auto file = on.open(path, io::OpenMode::create).value();
    ASSERT_TRUE(file->write(0, as_bytes(bytes)) && file->sync());
  }

  fixture::TestCluster cluster_{3};
  char variant_ = 0;
  std::string content_;
  oci::Digest digest_;
};

// n1 takes the pushes, and n2 serves the pulls.
class BucketNode final : public ReadingNode {
 public:
  BucketNode() {
    cluster_.buckets.main.wrap_body = [this](std::shared_ptr<io::ByteSource> body) {
      auto pause = [this](std::size_t bytes) { return link_.take(bytes, cluster_["n2"].clock.monotonic()); };
      return std::make_shared<io::RateLimitedSource>(std::move(body), std::move(pause));
    };
  }

  sim::World& world() override { return cluster_.shared.world; }
  sim::SimDisk& disk() override { return cluster_["n2"].disk; }
  void publish(std::size_t size) override {
    content_ = content_of(size, 'b');
    ASSERT_TRUE(cluster_["n1"].push_blob("app", content_));
  }
  void damage() override { replace(content_, damaged(content_)); }
  void repair() override { replace(damaged(content_), content_); }
  bool resumes_itself() const override { return false; }
  std::function<Progress()> begin_pull(const std::string& repository) override {
    return begin_pull_at(cluster_["n2"], repository, content_);
  }

 private:
  void replace(const std::string& before, const std::string& after) {
    auto& objects = cluster_.buckets.main.objects;
    const auto object = std::ranges::find_if(objects, [&](const auto& one) { return *one.second == before; });
    ASSERT_NE(object, objects.end());
    object->second = io::share_bytes(after);
  }

  io::RateLimiter link_{origin_rate};
  fixture::BucketCluster cluster_{2};
  std::string content_;
};

INSTANTIATE_TEST_SUITE_P(, ReadContract,
                         ::testing::Values(node_kind<DiskMember>("Backfill", catalog::all_replicas),
                                           node_kind<DiskMember>("ExtraCopy", std::uint64_t{2}),
                                           node_kind<BucketNode>("Bucket")),
                         ::testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(, OutageContract,
                         ::testing::Values(node_kind<DiskMember>("Backfill", catalog::all_replicas),
                                           node_kind<DiskMember>("ExtraCopy", std::uint64_t{2})),
                         ::testing::PrintToStringParamName());

}  // namespace
}  // namespace hansa::blob::read_contract
