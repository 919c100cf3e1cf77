// Tests append_pipelined() with a staged file, under many schedules of its two tasks and of the disk threads.
#include "store/blob/append_pipeline.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "base/io/wait.h"
#include "store/blob/disk/testing/fixture.h"

namespace hansa::blob::disk::append_pipeline_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t piece = 128 * KiB;  // Large enough to be hashed while it is written.

// Delivers a text in fragments, with a pause before each, and then ends in the given way.
class Sender final : public io::ByteSource {
 public:
  enum class End : std::uint8_t { complete, disconnects, stalls };
  Sender(std::string_view text, std::size_t fragment, io::Duration pause = {}, End end = End::complete)
      : rest_(as_bytes(text)), fragment_(fragment), pause_(pause), end_(end) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (pause_ > io::Duration{}) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pause_));
    HANSA_CO_TRY(const std::size_t count, co_await rest_.read(out.first(std::min(out.size(), fragment_))));
    sent += count;
    if (count > 0 || end_ == End::complete) co_return count;
    if (end_ == End::stalls) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(24h));
    co_return make_error(ErrorCode::disconnected, "the sender disconnected");
  }

  std::size_t sent = 0;

 private:
  io::MemorySource rest_;
  const std::size_t fragment_;
  const io::Duration pause_;
  const End end_;
};

struct PipelinedUpload {
  explicit PipelinedUpload(std::uint64_t seed = 1) : harness({}, seed) {}

  io::Task<Result<void>> append(io::ByteSource& body, PipelineOptions options = {}) {
    return append_pipelined(body, *staged, ring, std::move(options));
  }
  // Checks the digest, the bytes and, by reading after a restart, the sidecar.
  void expect_content(const std::string& text) {
    ASSERT_TRUE(await(harness, harness.store().finish(std::move(staged), digest_of(text))));
    harness.restart();
    EXPECT_TRUE(read_blob(harness, digest_of(text)).value() == text);
  }

  StoreHarness<SimPorts> harness;
  std::shared_ptr<StagedBlob> staged =
      await(harness, harness.store().create_staged("a", oci::Algorithm::sha256)).value();
  std::vector<std::byte> ring = std::vector<std::byte>(2 * piece);
};

TEST(AppendPipeline, StoresAndReportsEveryByteInOrder) {
  const std::string text = sample(5 * piece + 77);
  for (std::uint64_t seed = 0; seed < 12; ++seed) {
    SCOPED_TRACE(seed);
    PipelinedUpload upload(seed);
    Sender sender(text, seed % 3 == 0 ? piece : 14'481 * seed, seed % 4 * 100us);
    std::string reported;
    const auto report = [&](ConstBytes bytes, std::uint64_t size) -> io::Task<void> {
      co_await io::yield();
      reported += as_text(bytes);
      EXPECT_EQ(size, reported.size());
    };
    ASSERT_TRUE(await(upload.harness, upload.append(sender, {.whole_pieces = seed % 2 == 0, .on_appended = report})));
    EXPECT_TRUE(reported == text);
    upload.expect_content(text);
  }
}

TEST(AppendPipeline, ReceivesOnePieceAheadOfTheDiskAndNoMore) {
  const std::string text = sample(4 * piece);
  PipelinedUpload upload;
  Sender sender(text, 1000);
  std::vector<std::size_t> sent;
  const auto slow = [&](ConstBytes, std::uint64_t) -> io::Task<void> {
    EXPECT_TRUE(co_await io::sleep_for(1s));
    sent.push_back(sender.sent);
  };
  ASSERT_TRUE(await(upload.harness, upload.append(sender, {.whole_pieces = true, .on_appended = slow})));
  EXPECT_EQ(sent, (std::vector{2 * piece, 3 * piece, 4 * piece, 4 * piece}));
}

TEST(AppendPipeline, AppendsWithoutWaitingForAWholePiece) {
  PipelinedUpload upload;
  Sender sender("abc", 1, 1s);
  std::vector<std::size_t> sent;
  const auto note = [&](ConstBytes, std::uint64_t) -> io::Task<void> {
    sent.push_back(sender.sent);
    co_return;
  };
  ASSERT_TRUE(await(upload.harness, upload.append(sender, {.on_appended = note})));
  EXPECT_EQ(sent, (std::vector<std::size_t>{1, 2, 3}));
}

TEST(AppendPipeline, KeepsTheBytesThatArrivedBeforeADisconnectionOrCancellation) {
  const std::string text = sample(2 * piece + 501);
  for (const auto end : {Sender::End::disconnects, Sender::End::stalls}) {
    PipelinedUpload upload;
    Sender sender(text, 50'000, {}, end);
    const auto appended = await(upload.harness, io::with_deadline(1h, upload.append(sender, {.whole_pieces = true})));
    EXPECT_EQ(appended.error().code, end == Sender::End::stalls ? ErrorCode::timeout : ErrorCode::disconnected);
    upload.expect_content(text);
  }
}

TEST(AppendPipeline, CancellationReachesAWaitingListenerWhileTheBufferIsFull) {
  const std::string text = sample(4 * piece);
  PipelinedUpload upload;
  Sender sender(text, piece, 1ms);
  const auto stuck = [](ConstBytes, std::uint64_t) -> io::Task<void> { EXPECT_FALSE(co_await io::sleep_for(24h)); };
  const auto appended = await(upload.harness, io::with_deadline(1h, upload.append(sender, {.on_appended = stuck})));
  EXPECT_EQ(appended.error().code, ErrorCode::timeout);
  upload.expect_content(text.substr(0, sender.sent));
}

TEST(AppendPipeline, TheFirstPullNeedsNoVerificationButDamageIsFoundAfterARestart) {
  const std::string text = sample(3 * piece + 9);
  const oci::Digest digest = digest_of(text);
  PipelinedUpload upload;
  Sender sender(text, 14'481);
  ASSERT_TRUE(await(upload.harness, upload.append(sender)));
  ASSERT_TRUE(await(upload.harness, upload.harness.store().finish(std::move(upload.staged), digest)));
  EXPECT_TRUE(await(upload.harness, upload.harness.store().open(digest)).value()->is_verified(0, text.size()));
  upload.harness.restart();
  upload.harness.ports().sim_disk.flip(upload.harness.paths().file(digest), piece + 5);
  EXPECT_EQ(read_blob(upload.harness, digest).error().code, ErrorCode::corrupt);
}

// The piece whose write fails has already been hashed.
TEST(AppendPipeline, ResumesWithTheRightDigestAfterAFailedWrite) {
  const std::string text = sample(6 * piece);
  for (const bool in_one_step : {false, true}) {
    PipelinedUpload upload;
    upload.harness.ports().sim_disk.fail({.call = sim::Call::write, .nth = 2, .code = ErrorCode::out_of_space});
    Sender first(text, piece);
    EXPECT_EQ(await(upload.harness, upload.append(first)).error().code, ErrorCode::out_of_space);
    EXPECT_LT(first.sent, text.size());
    ASSERT_EQ(upload.staged->size(), piece);
    if (in_one_step) {
      const oci::Digest digest = digest_of(text.substr(0, piece) + "end");
      EXPECT_TRUE(await(upload.harness, upload.harness.store().finish_with(upload.staged, "end", digest)));
      continue;
    }
    // This is the digest of the bytes that were hashed, but not of those in the file.
    EXPECT_FALSE(
        await(upload.harness, upload.harness.store().finish(upload.staged, digest_of(text.substr(0, 2 * piece)))));
    Sender rest(std::string_view(text).substr(piece), piece);
    ASSERT_TRUE(await(upload.harness, upload.append(rest)));
    upload.expect_content(text);
  }
}

}  // namespace
}  // namespace hansa::blob::disk::append_pipeline_test
