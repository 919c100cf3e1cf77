#include "store/blob/copy_checks.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/io/scope.h"
#include "sim/ports/clock.h"
#include "sim/ports/world.h"

namespace hansa::blob::copy_checks_test {
namespace {

using namespace std::chrono_literals;

struct CountingCopy final : TrustingReader {
  explicit CountingCopy(std::uint64_t bytes) : length(bytes) {}
  std::uint64_t size() const override { return length; }
  io::Task<Result<void>> verify(std::uint64_t /*offset*/, std::uint64_t bytes) override {
    verified += bytes;
    if (is_damaged) co_return make_error(ErrorCode::corrupt, "a chunk is damaged");
    co_return {};
  }
  bool is_verified(std::uint64_t /*offset*/, std::uint64_t /*length*/) const override { return false; }
  io::Task<Result<std::size_t>> read(std::uint64_t /*offset*/, Bytes /*out*/) override { co_return std::size_t{0}; }
  int descriptor() const override { return -1; }
  void forget_verification() override { ++forgotten; }

  const std::uint64_t length;
  bool is_damaged = false;
  std::uint64_t verified = 0;
  int forgotten = 0;
};

class Checks : public testing::Test {
 protected:
  ~Checks() override { sim::run(world, executor, scope.close()); }

  void report(const std::string& name, const std::shared_ptr<CountingCopy>& copy) {
    const auto digest = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(name));
    if (checks.add(digest, copy)) scope.spawn("check", checks.work());
  }

  sim::World world{{.seed = 1}};
  sim::SimExecutor executor{world, "node"};
  sim::SimClock clock{world, "node"};
  NullLogger log;
  CopyChecks checks{clock, log};
  io::TaskScope scope{executor};
};

TEST_F(Checks, RepeatedReportsCostOneCheckInEachInterval) {
  const auto copy = std::make_shared<CountingCopy>(10 * copy_check_bytes_per_second);
  for (io::Duration time{}; time < copy_check_interval + 5s; time += 1s) {
    report("blob", copy);
    world.run_for(1s);
  }
  EXPECT_EQ(copy->forgotten, 1);
  EXPECT_EQ(copy->verified, copy->length);
  world.run_for(10s);
  report("blob", copy);
  EXPECT_EQ(copy->forgotten, 2);
}

TEST_F(Checks, ManyBlobsShareOneRateAndTheSurplusIsLeftToItsReaders) {
  std::vector<std::shared_ptr<CountingCopy>> copies;
  while (copies.size() <= max_copy_checks) {
    copies.push_back(std::make_shared<CountingCopy>(GiB));
    report(std::to_string(copies.size()), copies.back());
  }
  world.run_for(10s);
  std::uint64_t verified = 0;
  for (const auto& copy : copies) {
    EXPECT_EQ(copy->forgotten, 1);
    EXPECT_EQ(copy->verified == 0, copy == copies.back());
    verified += copy->verified;
  }
  EXPECT_LT(verified, 11 * copy_check_bytes_per_second);
}

TEST_F(Checks, ADamagedCopyIsReleasedAtOnce) {
  const auto copy = std::make_shared<CountingCopy>(GiB);
  copy->is_damaged = true;
  report("blob", copy);
  world.run_for(1s);
  EXPECT_GT(copy->verified, 0U);
  EXPECT_EQ(copy.use_count(), 1);
}

}  // namespace
}  // namespace hansa::blob::copy_checks_test
