// The steps of a Loader that no user can reach on its own. testing/read_contract.h has the contract of the users.
#include "store/blob/fetch/loader.h"

#include <gtest/gtest.h>

#include <vector>

#include "store/blob/chain/testing/simulated_group.h"

namespace hansa::blob::loader_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t blob_size = 1'000'000;

// Sends a tenth of the blob each second.
class SlowOrigin final : public BlobOrigin {
 public:
  SlowOrigin(const std::string& content, std::vector<std::uint64_t>& offsets, io::Semaphore& permits)
      : content_(content), offsets_(offsets), permits_(permits) {}

  io::Task<Result<io::Semaphore::Permit>> admit() override { return permits_.take_in_turn(); }
  io::Task<Result<Transfer>> open(FetchStatus status) override {
    offsets_.push_back(status.offset);
    co_return Transfer{.size = content_.size(), .body = std::make_shared<Body>(content_.substr(status.offset))};
  }
  io::Task<Result<void>> recover(Error error, FetchStatus) override { co_return error; }

 private:
  struct Body final : io::ByteSource {
    explicit Body(std::string bytes) : source(std::move(bytes)) {}
    io::Task<Result<std::size_t>> read(Bytes out) override {
      HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(100ms));
      co_return co_await source.read(out.first(std::min(out.size(), blob_size / 100)));
    }
    io::BufferedSource source;
  };

  const std::string& content_;
  std::vector<std::uint64_t>& offsets_;
  io::Semaphore& permits_;
};

class LoaderTest : public ::testing::Test {
 protected:
  Load load(Trust trust, std::string domain = "") {
    const auto origin = [this] { return std::make_unique<SlowOrigin>(sent, offsets, node.permits); };
    return {.key = {.digest = blob.digest, .domain = std::move(domain)},
            .trust = trust,
            .origin_for_store = origin,
            .origin_for_memory = [origin](Passage) { return origin(); }};
  }
  template <class T>
  T run(io::Task<T> task) {
    return sim::run(group.world, node.executor, std::move(task));
  }
  std::shared_ptr<BlobReader> open(Load wanted) { return run(node.loader.open(std::move(wanted), {})).value(); }
  // Returns the bytes, or the name of the error's code.
  std::string read(BlobReader& reader, std::size_t from, std::size_t end) {
    std::string bytes(end - from, '\0');
    for (std::size_t at = 0; at < bytes.size();) {
      const auto count = run(reader.read(from + at, std::as_writable_bytes(std::span(bytes)).subspan(at)));
      if (!count) return std::string(to_string(count.error().code));
      at += *count;
    }
    return bytes;
  }

  chain::testing::SimulatedGroup group{1, 1};
  chain::testing::SimulatedGroup::Node& node = group.nodes.front();
  const chain::testing::TestBlob& blob = group.add_blob(blob_size);
  std::string sent = blob.content;
  std::vector<std::uint64_t> offsets;  // Of the transfers of the origin.

  void TearDown() override {
    group.kill(node);
    group.world.run_until_idle();
  }
};

TEST_F(LoaderTest, AStoredCopyServesOnlyALoadThatTrustsIt) {
  ASSERT_TRUE(read(*open(load(Trust::stored_copy)), 0, blob_size) == blob.content);
  sent.assign(blob_size, 'x');
  EXPECT_TRUE(read(*open(load(Trust::stored_copy)), 0, blob_size) == blob.content);
  for (const bool background : {false, true}) {
    Load claim = load(Trust::own_download, "claimed");
    claim.background = background;
    const auto reader = open(claim);
    EXPECT_EQ(read(*reader, 0, 5), "xxxxx");
    EXPECT_EQ(read(*reader, 5, blob_size), "invalid");
  }
}

TEST_F(LoaderTest, AFailedDownloadIsNotFollowedIntoAStoredCopy) {
  ASSERT_TRUE(read(*open(load(Trust::stored_copy)), 0, blob_size) == blob.content);
  sent.assign(blob_size, 'x');
  const Load claim = load(Trust::own_download, "claimed");
  const auto partial = run(node.loader.join(claim, WaitUntil::first_bytes)).value().partial;
  group.world.run_for(1min);
  EXPECT_EQ(run(node.loader.follow(claim, partial)).error().code, ErrorCode::invalid);
}

TEST_F(LoaderTest, AResponseFromTheFileContinuesInMemoryWhereTheWritesEnded) {
  const auto reader = open(load(Trust::stored_copy));
  const auto partial = node.loader.in_flight().find_partial({.digest = blob.digest});
  ASSERT_TRUE(run(reader->verify(0, blob_size / 2)));
  node.store.disk.is_broken = true;
  EXPECT_EQ(run(reader->verify(blob_size / 2, blob_size / 4)).error().code, ErrorCode::range);
  EXPECT_TRUE(read(*reader, blob_size / 2, blob_size) == blob.content.substr(blob_size / 2));
  EXPECT_EQ(offsets, (std::vector<std::uint64_t>{0, partial->written()}));
}

TEST_F(LoaderTest, TheOriginDoesNotReplaceBytesThatAClientHasReceived) {
  for (const std::uint64_t received : {1000U, 1001U}) {
    const auto body = std::make_shared<io::BufferedSource>(blob.content.substr(0, 1000));
    const BodyStart start{.body = body, .size = blob_size, .sent = received};
    const auto reader = run(node.loader.pass(load(Trust::own_download), {.start = start})).value();
    EXPECT_TRUE(read(*reader, 0, blob_size) == (received == 1000 ? blob.content : "disconnected")) << received;
  }
}

TEST_F(LoaderTest, ARangeFromMemoryEndsOnlyAfterTheDigestHasMatched) {
  const auto read_range = [this] {
    const Loader::Passing range{.end_of = [](std::uint64_t) { return std::uint64_t{300'000}; }};
    return read(*run(node.loader.pass(load(Trust::own_download), range)).value(), 100'000, 300'000);
  };
  EXPECT_TRUE(read_range() == blob.content.substr(100'000, 200'000));
  sent.back() ^= 1;
  EXPECT_EQ(read_range(), "invalid");
}

}  // namespace
}  // namespace hansa::blob::loader_test
