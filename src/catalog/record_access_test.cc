// Tests the typed reads and writes of records, and the reads of Catalog.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include "catalog/catalog.h"
#include "catalog/testing/fixture.h"

namespace hansa::catalog::record_access_test {
namespace {

class RecordAccess : public ::testing::Test, public testing::Fixture {
 protected:
  // The view does not interpret the values under this prefix.
  static constexpr std::string_view prefix = "sync/";
  static std::string key_at(std::size_t position) { return fmt::format("{}{:04}", prefix, position); }

  void store_value(const std::string& key, const std::string& value) {
    ASSERT_TRUE(submit([&](const Planning& planning) {
      meta::Commit commit = empty_commit(planning);
      commit.puts.push_back({key, value});
      return plan_of(std::move(commit));
    }));
  }
};

TEST_F(RecordAccess, ReplacingStoresTheOperationAndKeepsUnknownFields) {
  store_value(key_at(0), R"({"f":1,"later":true,"op":"old","tick":1})");
  const auto done = submit([](const Planning& planning) -> Result<Plan> {
    HANSA_TRY(auto stored, find_or_default<HorizonRecord>(planning.view, key_at(0)));
    ++stored.record.tick;
    return plan_replace(planning, key_at(0), stored.mod, stored.record);
  });
  ASSERT_TRUE(done);
  EXPECT_EQ(now().get(key_at(0)).value()->value, R"({"f":1,"later":true,"op":")" + done->operation + R"(","tick":2})");
}

TEST_F(RecordAccess, WritesApplyOnlyAtTheExpectedRevision) {
  const auto applies = [this](const char* operation, Revision expected, bool erases) {
    meta::Commit commit;
    commit.operation = operation;
    if (erases) erase_record(commit, key_at(0), expected);
    if (!erases) replace_record(commit, key_at(0), expected, Marker{});
    return !conflicts(plan_of(std::move(commit)));
  };
  EXPECT_TRUE(applies("a", 0, false));
  EXPECT_FALSE(applies("b", 0, false));
  const Revision mod = catalog->read(find_or_default<Marker>, key_at(0)).value().mod;
  EXPECT_FALSE(applies("c", mod - 1, true));
  EXPECT_TRUE(applies("d", mod, true));
  EXPECT_FALSE(catalog->read(find_record<Marker>, key_at(0)).value());
}

TEST_F(RecordAccess, AnUnreadableRecordIsNotTakenForAnAbsentOne) {
  for (const auto& [value, code] : {std::pair{"{", ErrorCode::corrupt}, {R"({"f":99})", ErrorCode::unsupported}}) {
    store_value(key_at(0), value);
    Snapshot snapshot = now();
    const auto found = find_or_default<Marker>(snapshot, key_at(0));
    ASSERT_FALSE(found);
    EXPECT_EQ(found.error().code, code);
    EXPECT_FALSE(for_each_record<Marker>(snapshot, prefix, [](const auto&, const auto&) { return Result<void>(); }));
  }
}

TEST_F(RecordAccess, AScanVisitsEachRecordOnceAcrossPages) {
  std::vector<TickNumber> stored;
  for (const std::size_t count : {0UZ, records_per_scan_page, 2 * records_per_scan_page + 1}) {
    for (std::size_t i = stored.size(); i < count; ++i) {
      store_value(key_at(i), fmt::format(R"({{"tick":{}}})", i));
      stored.push_back(i);
    }
    std::vector<TickNumber> seen;
    const auto add = [&seen](const meta::KeyValue&, const HorizonRecord& record) -> Result<void> {
      seen.push_back(record.tick);
      return {};
    };
    ASSERT_TRUE(catalog->read(for_each_record<HorizonRecord>, prefix, add));
    EXPECT_EQ(seen, stored);
  }
}

TEST_F(RecordAccess, AScanContinuesInANewSnapshot) {
  for (const std::size_t position : {1U, 2U}) store_value(key_at(position), "{}");
  RecordScan pages(prefix, 2);
  const auto next = [&pages](Snapshot& snapshot) { return pages.next(snapshot); };
  EXPECT_EQ(catalog->read(next).value().size(), 2U);
  EXPECT_FALSE(pages.done());
  for (const std::size_t position : {0U, 3U}) store_value(key_at(position), "{}");
  EXPECT_EQ(catalog->read(next).value().at(0).key, key_at(3));
  EXPECT_TRUE(pages.done());
}

// Reports every revision as unstable, and records the waits.
struct RecordingLeases final : ReadLeases {
  io::Task<Result<meta::BarrierResult>> begin_read(std::string_view, ReadDeadline) override {
    co_return meta::BarrierResult{};
  }
  bool is_stable(std::string_view, Revision) const override { return false; }
  io::Task<Result<void>> await_stable(std::string_view, Revision) override {
    steps += "wait ";
    co_return {};
  }
  bool affects_readers(const meta::Commit&) const override { return false; }
  io::Task<Result<void>> await_commit(Revision) override { co_return {}; }
  std::string steps;
};

TEST_F(RecordAccess, OnlyACurrentReadPassesABarrierAndWaitsEvenForARefusal) {
  RecordingLeases leases;
  catalog->set_read_leases(&leases);
  const auto refuse = [&](Snapshot&) -> Result<int> {
    leases.steps += catalog->passed_within(std::chrono::hours(1)) ? "current " : "local ";
    return make_error(ErrorCode::not_found, "absent");
  };
  EXPECT_FALSE(sim::run(world, executor, catalog->read(Freshness::local, io::Pool::query, refuse)));
  EXPECT_FALSE(sim::run(world, executor, catalog->read(Freshness::current, io::Pool::query, refuse)));
  EXPECT_EQ(leases.steps, "local current wait ");
  catalog->set_read_leases(nullptr);
}

}  // namespace
}  // namespace hansa::catalog::record_access_test
