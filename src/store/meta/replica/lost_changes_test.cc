#include "store/meta/replica/lost_changes.h"

#include <gtest/gtest.h>

#include "sim/ports/testing/harnesses.h"

namespace hansa::meta::lost_changes_test {
namespace {

class LostChangesTest : public ::testing::Test {
 protected:
  LostChanges start_process() {
    const auto name = [](const KeyValue* before, const KeyValue* now) { return (before ? before : now)->key; };
    return {harness.disk(), harness.clock(), log, path, name};
  }
  void load(const std::vector<KeyValue>& records) {
    ASSERT_TRUE(view->discard() && view->begin_load() && view->load(records) && view->finish_load(9, "etcd"));
  }
  // Returns the lines after the legend.
  std::string report(int number) {
    const auto file = harness.disk().open(harness.directory() + "/lost-changes-" + std::to_string(number) + ".txt",
                                          io::OpenMode::read);
    if (!file) return "none";
    std::string text((*file)->size().value(), '\0');
    EXPECT_TRUE((*file)->read(0, std::as_writable_bytes(std::span(text))));
    return text.substr(text.find('\n', text.rfind('#')) + 1);
  }
  io::Task<void> restart_and_report() {
    LostChanges changes = start_process();
    FeedThread thread(false);
    co_await changes.report(*view, thread);
  }

  sim::RealHarness harness;
  NullLogger log;
  const std::string path = harness.directory() + "/view.db";
  std::unique_ptr<sqlite::Replica> view =
      sqlite::Replica::open(harness.disk(), harness.clock(), log, {.path = path}, {}).value();
  const KeyValue shared{"shared", "1", 3, 3, 1};
};

TEST_F(LostChangesTest, NextProcessTellsLostChangesFromLaterOnes) {
  load({{"added", "1", 4, 4, 1}, {"moved", "1", 2, 2, 1}, shared});
  ASSERT_TRUE(start_process().save(*view));
  load({{"deleted", "1", 1, 1, 1}, {"moved", "2", 2, 4, 2}, {"new", "1", 5, 5, 1}, shared});
  harness.run(restart_and_report());
  EXPECT_EQ(report(1), "lost  added\nback  deleted\nlater moved\nlater new\n");
  EXPECT_FALSE(harness.disk().info(path + ".before-rollback"));
}

TEST_F(LostChangesTest, RepeatedSavesAndASecondRollbackOverwriteNothing) {
  const KeyValue first{"first", "1", 4, 4, 1};
  load({first, {"second", "1", 5, 5, 1}, shared});
  ASSERT_TRUE(start_process().save(*view));
  ASSERT_TRUE(start_process().save(*view));
  ASSERT_TRUE(view->discard());
  ASSERT_TRUE(start_process().save(*view));
  load({first, shared});
  ASSERT_TRUE(start_process().save(*view));
  load({shared});
  harness.run(restart_and_report());
  EXPECT_EQ(report(1), "lost  second\n");
  EXPECT_EQ(report(2), "lost  first\n");
}

}  // namespace
}  // namespace hansa::meta::lost_changes_test
