// Runs the contract for blobs that are not stored yet on a mirror, on each plane.
#include "store/blob/testing/read_contract.h"

#include <deque>

#include "extensions/mirror/testing/mirror_fixture.h"

namespace hansa::blob::read_contract {
namespace {

namespace fixture = mirror::testing;

class MirroringNode final : public ReadingNode {
 public:
  explicit MirroringNode(fixture::Plane plane) : mirror_(plane) {
    mirror_.hub->piece_delay = std::chrono::milliseconds(1000 * fixture::MemoryUpstream::piece_size / origin_rate);
    stranger_->piece_delay = std::chrono::milliseconds(1);
    mirror_.configure({fixture::make_upstream(mirror_.hub, {.on_demand = true, .content = {{.prefix = "app"}}}),
                       fixture::make_upstream(stranger_, {.on_demand = true, .content = {{.prefix = "other"}}})});
  }

  sim::World& world() override { return mirror_.world(); }
  sim::SimDisk& disk() override { return mirror_.disks ? (*mirror_.disks)["n1"].disk : (*mirror_.buckets)["n1"].disk; }
  void publish(std::size_t size) override {
    content_ = fixture::layer_of(size);
    digest_ = mirror_.hub->add_blob("app", content_);
  }
  void damage() override { mirror_.hub->repositories["app"].blobs[digest_][5] ^= 1; }
  void repair() override { mirror_.hub->add_blob("app", content_); }
  void claim_for_other() override { stranger_->repositories["other"].blobs[digest_].assign(content_.size(), 'x'); }
  void set_origin_away(bool is_away) override {
    mirror_.hub->failure = is_away ? std::optional(ErrorCode::unavailable) : std::nullopt;
  }
  std::function<Progress()> begin_pull(const std::string& repository) override {
    fixture::Download& download = downloads_.emplace_back();
    mirror_.begin_download(repository, content_, download);
    return [this, &download] {
      return Progress{.received = download.bytes.size(),
                      .has_wrong_bytes = download.done() && !content_.starts_with(download.bytes),
                      .has_ended = download.done()};
    };
  }

 private:
  const std::shared_ptr<fixture::MemoryUpstream> stranger_ =
      std::make_shared<fixture::MemoryUpstream>("docker.io", "stranger");
  std::deque<fixture::Download> downloads_;
  fixture::MirrorWorld mirror_;
  std::string content_;
  oci::Digest digest_;
};

INSTANTIATE_TEST_SUITE_P(, ReadContract,
                         ::testing::Values(node_kind<MirroringNode>("MirrorOnADisk", fixture::Plane::local_disk),
                                           node_kind<MirroringNode>("MirrorOnDisks", fixture::Plane::replicated_disks),
                                           node_kind<MirroringNode>("MirrorOnABucket", fixture::Plane::bucket)),
                         ::testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(, OutageContract,
                         ::testing::Values(node_kind<MirroringNode>("MirrorOnADisk", fixture::Plane::local_disk),
                                           node_kind<MirroringNode>("MirrorOnDisks", fixture::Plane::replicated_disks),
                                           node_kind<MirroringNode>("MirrorOnABucket", fixture::Plane::bucket)),
                         ::testing::PrintToStringParamName());

}  // namespace
}  // namespace hansa::blob::read_contract
