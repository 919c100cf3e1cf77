#include <deque>

#include "base/io/rate_limiter.h"
#include "bucket/peer_client.h"
#include "bucket/testing/fixture.h"
#include "sim/ports/network.h"

namespace hansa::bucket::testing::peer_caches_test {
namespace {

constexpr std::size_t shared_size = 8 * MiB + 5;

class FlippingSource final : public io::ByteSource {
 public:
  explicit FlippingSource(std::shared_ptr<io::ByteSource> inner) : inner_(std::move(inner)) {}
  io::Task<Result<std::size_t>> read(Bytes out) override {
    auto count = co_await inner_->read(out);
    if (count && *count > 0) out[0] ^= std::byte{1};
    co_return count;
  }

 private:
  const std::shared_ptr<io::ByteSource> inner_;
};

class PeerCaches : public Fixture {
 protected:
  struct Node {
    Node(PeerCaches& test, const io::NodeId& id)
        : disk(test.world, id.value()), peer(test.network, id, test.executor) {}
    sim::SimDisk disk;
    sim::SimPeer peer;
    std::optional<Storage> storage;
  };

  PeerCaches() {
    store.wrap_body = [](auto body) { return std::make_shared<SlowSource>(std::move(body)); };
    for (const io::NodeId& id : ids) add_node(id);
  }
  ~PeerCaches() override {
    for (Node& node : nodes) run(node.peer.close());
    stop();
  }
  void add_node(const io::NodeId& id) {
    Node& node = nodes.emplace_back(*this, id);
    auto others = [this, id] {
      auto result = ids;
      std::erase(result, id);
      return result;
    };
    node.storage.emplace(ports_of(node.disk, {.network = &node.peer, .self = id, .responding = others}), options);
    node.peer.serve(
        [this, &node](io::NodeId from, io::PeerRequest request) { return handle(node, from, std::move(request)); });
    run(node.storage->start(*scope));
  }
  io::Task<Result<io::PeerResponse>> handle(Node& node, io::NodeId from, io::PeerRequest request) {
    HANSA_CO_TRY(auto response, co_await node.storage->handle_peer(from, std::move(request)));
    if (response.body && wrap_peer_body) response.body = wrap_peer_body(std::move(response.body));
    co_return response;
  }
  Pulled pull_at(std::size_t node, const Object& object, std::uint64_t offset = 0, std::uint64_t length = to_end) {
    Pulled pulled;
    run(pull_from(*nodes[node].storage, &pulled, object, offset, length));
    return pulled;
  }
  std::uint64_t bytes_from_bucket() const {
    std::uint64_t sum = 0;
    for (const Node& node : nodes) sum += node.storage->stats().downloaded_bytes;
    return sum;
  }

  const std::vector<io::NodeId> ids{io::NodeId("a"), io::NodeId("b"), io::NodeId("c")};
  sim::SimNetwork network{world};
  std::deque<Node> nodes;
  std::function<std::shared_ptr<io::ByteSource>(std::shared_ptr<io::ByteSource>)> wrap_peer_body;
  const std::string text = content(shared_size);
};

TEST_F(PeerCaches, BlobThatWasPushedToAPeerIsServedDuringAnOutage) {
  for (const std::string& bytes : {text, content(100)}) {
    store.before = nullptr;
    const Object object = run(push_to(*nodes[0].storage, bytes)).value();
    store.before = failing("get");
    EXPECT_TRUE(pull_at(1, object).bytes == bytes);
    EXPECT_TRUE(pull_at(2, object, 50, 2 * MiB).bytes == bytes.substr(50, 2 * MiB));
  }
}

TEST_F(PeerCaches, AllNodesTogetherReadAColdBlobOnce) {
  for (const std::uint64_t piece : {std::uint64_t{shared_size}, MiB}) {
    const std::string bytes = content(shared_size, piece);
    const Object object = push_elsewhere(bytes);
    const std::uint64_t before = bytes_from_bucket();
    std::deque<std::pair<std::uint64_t, Pulled>> results;
    io::TaskScope clients(executor);
    for (Node& node : nodes) {
      for (std::uint64_t at = 0; at + piece <= shared_size; at += piece) {
        clients.spawn("pull", pull_from(*node.storage, &results.emplace_back(at, Pulled{}).second, object, at, piece));
      }
    }
    run(clients.join());
    world.run_until_idle();
    for (const auto& [at, pulled] : results) EXPECT_TRUE(pulled.bytes == bytes.substr(at, piece)) << at;
    EXPECT_EQ(bytes_from_bucket() - before, shared_size);
  }
}

// The first head leaves segments that it has begun to read from the bucket, and gets their rest from the chain.
TEST_F(PeerCaches, NodesKeepTheirBytesWhenTheHeadOfASlowChainIsReplaced) {
  const std::string bytes = content(24 * MiB);
  const Object object = push_elsewhere(bytes);
  store.wrap_body = [](auto body) {
    return std::make_shared<io::RateLimitedSource>(
        std::make_shared<SlowSource>(std::move(body)),
        [](std::size_t count) { return std::chrono::microseconds(5 * count); });
  };
  std::deque<Pulled> results;
  io::TaskScope clients(executor);
  for (Node& node : nodes) clients.spawn("pull", pull_from(*node.storage, &results.emplace_back(), object, 0, to_end));
  run(clients.join());
  for (const Pulled& pulled : results) EXPECT_TRUE(pulled.bytes == bytes);
  EXPECT_GT(std::ranges::count_if(nodes, [](const Node& node) { return node.storage->stats().downloaded_bytes > 0; }),
            1);
  EXPECT_LT(bytes_from_bucket(), bytes.size() * 3 / 2);
}

TEST_F(PeerCaches, BucketTakesOverFromAPeerThatBreaksOrIsCutOff) {
  const Object object = run(push_to(*nodes[0].storage, text)).value();
  wrap_peer_body = [](auto body) { return std::make_shared<SlowSource>(std::move(body), 300'000); };
  EXPECT_TRUE(pull_at(1, object).bytes == text);
  EXPECT_GT(nodes[1].storage->stats().peer_bytes, 0U);
  EXPECT_EQ(nodes[1].storage->stats().peer_bytes + bytes_from_bucket(), shared_size);
  network.lose(ids[0], ids[2]);
  network.lose(ids[1], ids[2]);
  EXPECT_TRUE(pull_at(2, object).bytes == text);
}

TEST_F(PeerCaches, DamagedRangeFromAPeerIsReplacedFromTheBucket) {
  const Object object = run(push_to(*nodes[0].storage, text)).value();
  wrap_peer_body = [](auto body) { return std::make_shared<FlippingSource>(std::move(body)); };
  EXPECT_TRUE(pull_at(1, object, 0, 10).bytes == text.substr(0, 10));
  EXPECT_TRUE(pull_at(2, object, 0, 4 * MiB).bytes == text.substr(0, 4 * MiB));
  world.run_until_idle();
  EXPECT_FALSE(nodes[2].storage->is_cached(object.digest));
  EXPECT_TRUE(reported.empty()) << "the bucket's object is intact";
}

TEST_F(PeerCaches, DamagedBlobFromAPeerIsCutShortAndTheNextPullAvoidsThePeer) {
  const Object object = run(push_to(*nodes[0].storage, text)).value();
  wrap_peer_body = [](auto body) { return std::make_shared<FlippingSource>(std::move(body)); };
  const Pulled damaged = pull_at(1, object);
  EXPECT_TRUE(damaged.error);
  EXPECT_LT(damaged.bytes.size(), shared_size);
  EXPECT_TRUE(pull_at(1, object).bytes == text);
  EXPECT_TRUE(reported.empty());
}

TEST_F(PeerCaches, DamagedObjectIsReportedThroughEveryNode) {
  const Object object = push_elsewhere(text);
  flip(object.key, 5 * MiB);
  for (std::size_t node = 0; node < nodes.size(); ++node) {
    reported.clear();
    EXPECT_TRUE(pull_at(node, object).error);
    EXPECT_FALSE(reported.empty());
  }
}

TEST_F(PeerCaches, RangeOutsideTheBlobIsRefused) {
  const GetArguments get{.object = push_elsewhere(text), .span = {.offset = 0, .end = shared_size + 1}, .fill = true};
  for (const std::string& arguments : {encode_fields(get), std::string("{}")}) {
    const auto response = run(storage->handle_peer(ids[0], {std::string(cache_get_verb), arguments, nullptr}));
    EXPECT_EQ(response.error().code, ErrorCode::invalid);
  }
}

}  // namespace
}  // namespace hansa::bucket::testing::peer_caches_test
