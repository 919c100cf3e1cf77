// Runs log::Store on real servers, with its log in the bucket and in a table.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "net/cloud/testing/test_ports.h"
#include "store/meta/dynamodb/table_log.h"
#include "store/meta/log/bucket_log.h"
#include "store/meta/log/restore.h"
#include "store/object_store/s3/s3_store.h"
#include "store/object_store/testing/test_server.h"

namespace hansa::meta::log::log_store_test {
namespace {

// The parameter is true if the log is in a table.
class LogStoreOnServers : public ::testing::TestWithParam<bool> {
 protected:
  void SetUp() override {
    const std::string s3 = object_store::testing::test_server("HANSA_TEST_S3");
    const std::string table = GetParam() ? object_store::testing::test_server("HANSA_TEST_DYNAMODB") : "unused";
    if (s3.empty() || table.empty()) GTEST_SKIP() << "HANSA_TEST_S3 or HANSA_TEST_DYNAMODB is not set";
    real_.environment = {{"AWS_ACCESS_KEY_ID", "test"}, {"AWS_SECRET_ACCESS_KEY", "testsecret"}};
    object_store::Settings settings;
    settings.root = "log/" + real_.net.random().hex(8) + "/";
    std::get<object_store::S3Settings>(settings.driver).bucket = "hansa-test";
    std::get<object_store::S3Settings>(settings.driver).endpoint = s3;
    bucket_ = object_store::s3::open(real_.ports(), settings).value();
    items_ = std::make_unique<BucketLog>(*bucket_, "_hansa/c1/");
    if (!GetParam()) return;
    dynamodb::Settings dynamo;
    dynamo.endpoint = table;
    dynamo.table = "hansa-" + real_.net.random().hex(8);
    items_ = real_.run(dynamodb::open(real_.ports(), dynamo, "c1", dynamodb::MissingTable::create)).value();
  }
  void TearDown() override { stop_all(); }

  StorePorts ports() {
    return {*items_, *bucket_, files_.disk(), files_.clock(), files_.random(), log_, real_.net.executor()};
  }
  StoreOptions options(const std::string& node) const {
    StoreOptions options;
    options.cluster_id = "c1";
    options.prefix = "_hansa/c1/";
    options.view.path = files_.directory() + "/" + node + ".db";
    Timings& limits = options.timings;  // The machine may be busy.
    limits.read_timeout = limits.write_timeout = std::chrono::seconds(30);
    limits.barrier_deadline = limits.commit_deadline = std::chrono::seconds(60);
    return options;
  }
  Store& start(const std::string& node) {
    stores_.push_back(Store::open(ports(), options(node), {}).value());
    const auto ready = real_.run(stores_.back()->ready());
    EXPECT_TRUE(ready) << ready.error().message;
    return *stores_.back();
  }
  void stop_all() {
    for (const auto& store : stores_) real_.run(store->close());
    stores_.clear();
  }
  CommitStatus create(Store& store, const std::string& key, const std::string& value) {
    return real_.run(store.commit({"op", {{key, 0}}, {{key, value}}, {}})).value().status;
  }
  std::string get(Store& store, const std::string& key) {
    EXPECT_TRUE(real_.run(store.barrier()));
    const auto record = store.snapshot().value()->get(key).value();
    return record ? record->value : "absent";
  }

  cloud::testing::TestPorts real_;

 private:
  sim::RealHarness files_;
  NullLogger log_;
  std::unique_ptr<object_store::ObjectStore> bucket_;
  std::unique_ptr<CommitLog> items_;
  std::vector<std::unique_ptr<Store>> stores_;
};

TEST_P(LogStoreOnServers, CommitsReachOtherNodesAndSurviveACheckpointAndARestore) {
  const std::string largest(max_commit_bytes - 2, 'x');
  Store& first = start("first");
  Store& second = start("second");
  EXPECT_EQ(create(first, "a", largest), CommitStatus::committed);
  EXPECT_EQ(create(second, "a", "late"), CommitStatus::conflict);
  ASSERT_TRUE(real_.run(second.checkpoint()));
  EXPECT_EQ(create(first, "b", "after the checkpoint"), CommitStatus::committed);
  EXPECT_TRUE(get(start("third"), "a") == largest);
  stop_all();

  const auto report = real_.run(restore(ports(), options("restore"), {}));
  ASSERT_TRUE(report) << report.error().message;
  Store& again = start("first");
  EXPECT_EQ(get(again, "b"), "after the checkpoint");
  EXPECT_EQ(create(again, "c", "after the restore"), CommitStatus::committed);
}

INSTANTIATE_TEST_SUITE_P(Logs, LogStoreOnServers, ::testing::Bool(),
                         [](const auto& kind) { return std::string(kind.param ? "DynamoDb" : "S3"); });

}  // namespace
}  // namespace hansa::meta::log::log_store_test
