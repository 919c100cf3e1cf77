#include "store/blob/fetch/pass_through.h"

#include <gtest/gtest.h>

#include <string>

#include "sim/ports/world.h"
#include "store/blob/fetch/partial_blob.h"

namespace hansa::blob::pass_through_test {
namespace {

const std::string text(1'000'000, 'u');

class PassThroughReaderTest : public ::testing::Test {
 protected:
  std::shared_ptr<PassThroughReader> make_reader(const oci::Digest& digest, std::uint64_t size) {
    return std::make_shared<PassThroughReader>(digest, size, std::make_shared<io::MemorySource>(as_bytes(text)),
                                               std::chrono::seconds(1), nullptr);
  }
  struct ReadResult {
    std::string bytes;
    std::optional<ErrorCode> error;
  };
  ReadResult read(const std::shared_ptr<PassThroughReader>& reader, std::uint64_t from) {
    ReadResult got;
    std::string piece(100'000, '\0');
    while (from + got.bytes.size() < reader->size()) {
      const Bytes out(reinterpret_cast<std::byte*>(piece.data()), piece.size());
      const auto count = sim::run(world, executor, reader->read(from + got.bytes.size(), out));
      if (!count) {
        got.error = count.error().code;
        break;
      }
      got.bytes += piece.substr(0, *count);
    }
    return got;
  }

  sim::World world{{.seed = 5}};
  sim::SimExecutor executor{world, "n"};
  const oci::Digest right = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(text));
};

TEST_F(PassThroughReaderTest, ReadsFromAnyStartOffset) {
  for (const std::uint64_t from : {0U, 1U, 700'000U, 999'999U}) {
    const ReadResult got = read(make_reader(right, text.size()), from);
    EXPECT_FALSE(got.error) << from;
    EXPECT_EQ(got.bytes, text.substr(from)) << from;
  }
}

TEST_F(PassThroughReaderTest, WithholdsTheTailIfDigestOrSizeDoNotMatch) {
  const ReadResult got = read(make_reader(oci::Digest(), text.size()), 0);
  EXPECT_EQ(got.error, ErrorCode::invalid);
  EXPECT_LE(got.bytes.size(), text.size() - withheld_tail);
  EXPECT_EQ(read(make_reader(right, text.size() + 1), 0).error, ErrorCode::disconnected);
  EXPECT_EQ(read(make_reader(right, text.size() - 1), 0).error, ErrorCode::invalid);
}

}  // namespace
}  // namespace hansa::blob::pass_through_test
