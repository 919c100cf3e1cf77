// The contract of every node that serves a blob which it has not stored yet (H11, P4). One file of a
// test program includes it, and instantiates it with a ReadingNode for each kind of node:
//
//   INSTANTIATE_TEST_SUITE_P(Mine, ReadContract, ::testing::Values(node_kind<MyNode>("MyNode")));
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <ostream>
#include <string>
#include <utility>

#include "sim/ports/disk.h"
#include "store/blob/fetch/partial_blob.h"

namespace hansa::blob::read_contract {

inline constexpr std::uint64_t origin_rate = 640 * KiB;  // Bytes per second.
inline constexpr std::size_t small_size = 320 * KiB;
inline constexpr std::size_t large_size = 5 * MiB;  // No node keeps such a blob in memory.
inline constexpr io::Duration link_time = std::chrono::seconds(large_size / origin_rate);

// What a client has of a whole blob. It sends one request, and does not resume.
struct Progress {
  std::uint64_t received = 0;
  bool has_wrong_bytes = false;
  bool has_ended = false;
};

// A node, its origin and a client. The origin sends at origin_rate.
class ReadingNode {
 public:
  virtual ~ReadingNode() = default;
  virtual sim::World& world() = 0;
  virtual sim::SimDisk& disk() = 0;
  // Gives the origin a blob in the repository "app". The node does not have it.
  virtual void publish(std::size_t size) = 0;
  // Makes every source send a wrong byte near the start of the blob, which only the digest reveals.
  virtual void damage() = 0;
  virtual void repair() = 0;  // Later transfers have the right bytes.
  // Makes the origin claim that the repository "other" has the blob too, if an origin of this kind can do that.
  virtual void claim_for_other() {}
  // Returns false for the segments of a bucket, which start over after a failure of the disk, and leave an outage to
  // the bucket's driver.
  virtual bool resumes_itself() const { return true; }
  // Ends the transfers of the origin and refuses new ones, or lets them work again. REQUIRES: resumes_itself().
  virtual void set_origin_away(bool /*is_away*/) {}
  // Begins a pull of the blob, and returns a function for its progress.
  virtual std::function<Progress()> begin_pull(const std::string& repository) = 0;
};

struct NodeKind {
  std::string name;
  std::function<std::unique_ptr<ReadingNode>()> make;
  friend std::ostream& operator<<(std::ostream& out, const NodeKind& kind) { return out << kind.name; }
};

template <class Node, class... Arguments>
NodeKind node_kind(std::string name, Arguments... arguments) {
  return {.name = std::move(name), .make = [=] { return std::make_unique<Node>(arguments...); }};
}

class ReadContract : public ::testing::TestWithParam<NodeKind> {
 protected:
  using Pull = std::function<Progress()>;

  Progress finish(const Pull& pull) {
    EXPECT_TRUE(node->world().run_until([&] { return pull().has_ended; }, std::chrono::minutes(5)));
    return pull();
  }
  void await_third(const Pull& pull) {
    ASSERT_TRUE(node->world().run_until([&] { return pull().received >= large_size / 3; }, std::chrono::minutes(1)));
    ASSERT_LT(pull().received, large_size / 2);
  }
  void expect_whole(const Pull& pull, std::size_t size) {
    const Progress last = finish(pull);
    EXPECT_EQ(last.received, size);
    EXPECT_FALSE(last.has_wrong_bytes);
  }
  void expect_withheld(const Pull& pull, std::size_t size) { EXPECT_LE(finish(pull).received, size - withheld_tail); }
  void fail_writes(ErrorCode code) { node->disk().fail({.call = sim::Call::write, .code = code, .permanent = true}); }

  std::unique_ptr<ReadingNode> node = GetParam().make();
};

TEST_P(ReadContract, AClientReadsWhileTheBlobArrives) {
  node->publish(large_size);
  const Pull pull = node->begin_pull("app");
  await_third(pull);
  const io::Duration began = node->world().now();
  expect_whole(pull, large_size);
  EXPECT_GT(node->world().now() - began, std::chrono::milliseconds(500)) << "the rest was still to arrive";
}

TEST_P(ReadContract, TheEndOfWrongBytesIsWithheld) {
  for (const std::size_t size : {small_size, large_size}) {
    node->publish(size);
    node->damage();
    expect_withheld(node->begin_pull("app"), size);
    expect_withheld(node->begin_pull("app"), size);
  }
}

TEST_P(ReadContract, TheEndOfWrongBytesIsWithheldWithoutADisk) {
  for (const std::size_t size : {small_size, large_size}) {
    node->disk().clear_faults();
    node->publish(size);
    node->damage();
    fail_writes(ErrorCode::out_of_space);
    expect_withheld(node->begin_pull("app"), size);
  }
}

TEST_P(ReadContract, TheEndIsWithheldIfTheBytesWereWrongBeforeTheDiskFailed) {
  node->publish(large_size);
  node->damage();
  const Pull pull = node->begin_pull("app");
  await_third(pull);
  node->repair();
  fail_writes(ErrorCode::io);
  expect_withheld(pull, large_size);
}

TEST_P(ReadContract, AFullOrBrokenDiskStopsNoPull) {
  for (const ErrorCode code : {ErrorCode::out_of_space, ErrorCode::io}) {
    for (const std::size_t size : {small_size, large_size}) {
      SCOPED_TRACE(std::string(to_string(code)) + " " + std::to_string(size));
      node = GetParam().make();
      node->publish(size);
      fail_writes(code);
      expect_whole(node->begin_pull("app"), size);
    }
  }
}

TEST_P(ReadContract, AResponseContinuesWhenTheDiskFails) {
  for (const sim::Fault fault :
       {sim::Fault{.call = sim::Call::write, .code = ErrorCode::out_of_space, .permanent = true},
        sim::Fault{.call = sim::Call::write, .permanent = true},
        sim::Fault{.call = sim::Call::rename, .permanent = true}, sim::Fault{.call = sim::Call::read}}) {
    SCOPED_TRACE("call " + std::to_string(std::to_underlying(fault.call)));
    node = GetParam().make();
    node->publish(large_size);
    const Pull pull = node->begin_pull("app");
    await_third(pull);
    const io::Duration failed_at = node->world().now();
    node->disk().fail(fault);
    expect_whole(pull, large_size);
    // After a failed read, the download goes on, and shares the link with the transfer of the client.
    if (node->resumes_itself() && fault.call != sim::Call::read) {
      EXPECT_LT(node->world().now() - failed_at, link_time * 7 / 8) << "the transfer has started over";
    }
  }
}

// For the kinds of node that resume by themselves. tests/simulated/bucket_faults has the outages of a bucket.
class OutageContract : public ReadContract {};

TEST_P(OutageContract, ATransferOutlastsAMinuteWithoutItsOrigin) {
  for (const bool has_disk : {true, false}) {
    SCOPED_TRACE(has_disk ? "with a disk" : "without a disk");
    node = GetParam().make();
    node->publish(large_size);
    if (!has_disk) fail_writes(ErrorCode::out_of_space);
    const Pull pull = node->begin_pull("app");
    await_third(pull);
    node->set_origin_away(true);
    node->world().run_for(std::chrono::minutes(1));
    EXPECT_FALSE(pull().has_ended);
    node->set_origin_away(false);
    expect_whole(pull, large_size);
  }
}

TEST_P(ReadContract, AnotherRepositoryGetsNeitherTheDownloadNorTheCopy) {
  node->publish(large_size);
  node->claim_for_other();
  const Pull owner = node->begin_pull("app");
  await_third(owner);
  for (const char* const moment : {"during the download", "after it"}) {
    const Progress stranger = finish(node->begin_pull("other"));
    EXPECT_TRUE(stranger.received == 0 || stranger.has_wrong_bytes) << moment;
    EXPECT_LT(stranger.received, large_size) << moment;
    expect_whole(owner, large_size);
  }
}

}  // namespace hansa::blob::read_contract
