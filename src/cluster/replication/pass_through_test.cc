#include "cluster/replication/pass_through.h"

#include <gtest/gtest.h>

#include <string>

#include "cluster/replication/partial_blob.h"
#include "sim/ports/world.h"

namespace hansa::cluster {
namespace {

const std::string text(1'000'000, 'u');

class PassingTest : public ::testing::Test {
 protected:
  std::shared_ptr<PassThroughReader> passing(const oci::Digest& digest, std::uint64_t size) {
    return std::make_shared<PassThroughReader>(digest, size, std::make_shared<io::MemorySource>(as_bytes(text)),
                                           std::chrono::seconds(1), nullptr);
  }
  struct Got {
    std::string bytes;
    std::optional<ErrorCode> error;
  };
  Got read(const std::shared_ptr<PassThroughReader>& reader, std::uint64_t from) {
    Got got;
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

TEST_F(PassingTest, GivesTheBytesFromAnyOfThemOn) {
  for (const std::uint64_t from : {0U, 1U, 700'000U, 999'999U}) {
    const Got got = read(passing(right, text.size()), from);
    EXPECT_FALSE(got.error) << from;
    EXPECT_EQ(got.bytes, text.substr(from)) << from;
  }
}

TEST_F(PassingTest, GivesNobodyTheWholeOfOtherBytesThanTheDigests) {
  const Got got = read(passing(oci::Digest(), text.size()), 0);
  EXPECT_EQ(got.error, ErrorCode::invalid);
  EXPECT_LE(got.bytes.size(), text.size() - held_back);
  EXPECT_EQ(read(passing(right, text.size() + 1), 0).error, ErrorCode::disconnected);
  EXPECT_EQ(read(passing(right, text.size() - 1), 0).error, ErrorCode::invalid);
}

TEST(MemoryBudget, WhatIsTakenIsGivenBackWithItsHandle) {
  MemoryBudget allowance("tests", 10);
  auto most = allowance.take(8);
  ASSERT_TRUE(most);
  EXPECT_EQ(allowance.take(3).error().code, ErrorCode::too_many);
  EXPECT_EQ(allowance.take(1, 2).error().code, ErrorCode::too_many) << "it would leave too little";
  EXPECT_TRUE(allowance.take(2));
  most->reset();
  EXPECT_TRUE(allowance.take(10));
}

}  // namespace
}  // namespace hansa::cluster
