// Tests which member reloads when views differ, and the order in which key ranges are compared.
#include "host/node/view_exchange.h"

#include <gtest/gtest.h>

#include "host/node/view_transfer.h"
#include "sim/ports/disk.h"
#include "sim/ports/world.h"

namespace hansa::node::view_exchange_test {
namespace {

using Sums = meta::ViewSums;

Sums showing(const std::string& tags, std::uint64_t head = 7) {
  return {.head_version = head, .revision = 9, .last = {}, .sums = {{"manifest", "aa"}, {"tag", tags}}};
}

bool loads(const std::string& self, const Sums& mine, const std::map<std::string, Sums>& theirs,
           bool differed_before = false) {
  return should_reload(self, mine, theirs, differed_before);
}

// If all members reloaded at once, none could serve reads until the loads finish.
TEST(ViewExchange, OnlyTheMinorityReloads) {
  EXPECT_TRUE(loads("c", showing("wrong"), {{"a", showing("right")}, {"b", showing("right")}}));
  EXPECT_FALSE(loads("a", showing("right"), {{"b", showing("right")}, {"c", showing("wrong")}}, true));
  EXPECT_FALSE(loads("b", showing("right"), {{"a", showing("right")}, {"c", showing("wrong")}}, true));
}

TEST(ViewExchange, OnTieMembersReloadOneAfterAnother) {
  EXPECT_TRUE(loads("a", showing("one"), {{"b", showing("other")}}));
  EXPECT_FALSE(loads("b", showing("other"), {{"a", showing("one")}}));
  EXPECT_TRUE(loads("b", showing("other"), {{"a", showing("one")}}, true))
      << "the views still differ, so b reloads next";
}

TEST(ViewExchange, ViewsAtOtherVersionsAreIgnored) {
  EXPECT_FALSE(loads("b", showing("other", 8), {{"a", showing("one")}, {"c", showing("other", 8)}}, true));
  EXPECT_TRUE(loads("c", showing("wrong"), {{"a", showing("right")}, {"b", showing("right")}, {"d", showing("x", 8)}}));
}

TEST(ViewExchange, ThreeThatAllDifferLoadOneAfterTheOther) {
  const std::map<std::string, Sums> others = {{"b", showing("2")}, {"c", showing("3")}};
  EXPECT_TRUE(loads("a", showing("1"), others));
  EXPECT_FALSE(loads("d", showing("1"), others));
}

TEST(ViewExchange, RangesAreComparedInOrderAndRepeatedWhileTheyDiffer) {
  ViewCursor cursor;
  cursor.compared("", "m", false);
  EXPECT_EQ(cursor.after(), "m");
  cursor.compared("m", "t", true);
  EXPECT_EQ(cursor.after(), "m");
  EXPECT_TRUE(cursor.differed());
  cursor.peer_found_difference("c");
  EXPECT_EQ(cursor.after(), "m") << "the current difference is resolved first";
  cursor.compared("m", "t", false);
  EXPECT_EQ(cursor.after(), "t");
  cursor.compared("t", "", false);
  EXPECT_EQ(cursor.after(), "") << "the cursor wraps around";
}

// Otherwise the diverged member would reach that range hours later, while the correct one kept reloading its own view.
TEST(ViewExchange, JumpsToRangeWherePeerFoundDifference) {
  ViewCursor cursor;
  cursor.peer_found_difference("m");
  EXPECT_EQ(cursor.after(), "m");
  cursor.compared("", "c", false);
  EXPECT_EQ(cursor.after(), "m") << "a comparison that began earlier must not move the cursor";
  EXPECT_FALSE(cursor.differed());
}

TEST(ViewExchange, RequestsAreValidated) {
  const std::string odd = "tag/\xff\x01";
  const auto read =
      decode_part_request(encode_part_request({.part = {.after = "link/a", .to = odd}, .sums = showing("x")}));
  ASSERT_TRUE(read);
  EXPECT_EQ(read->part.after, "link/a");
  EXPECT_EQ(read->part.to, odd);
  EXPECT_EQ(read->part.limit, view_part_records);
  EXPECT_EQ(read->sums.sums, showing("x").sums);
  EXPECT_TRUE(decode_part_request(encode_part_request({.part = {.after = "b", .to = ""}, .sums = {}}))) << "to the end";
  EXPECT_FALSE(decode_part_request(encode_part_request({.part = {.after = "b", .to = "a"}, .sums = {}})));
  EXPECT_FALSE(
      decode_part_request(encode_part_request({.part = {.after = std::string(20'000, 'a'), .to = ""}, .sums = {}})));
  EXPECT_FALSE(decode_part_request("{}"));
  EXPECT_FALSE(decode_part_request(R"({"head":1,"revision":1,"sums":{},"after":"6","to":""})"));
  EXPECT_FALSE(decode_part_request(R"({"head":1,"revision":1,"sums":{},"after":"6x","to":""})"));
}

TEST(ViewExchange, AnEncryptedCopyCannotBeReadAlteredOrReordered) {
  sim::World world({.seed = 1});
  sim::SimExecutor executor(world, "node");
  sim::SimDisk disk(world, "node");
  ASSERT_TRUE(disk.make_directories("/data"));
  const std::string content = std::string(256 * KiB, 'a') + std::string(256 * KiB, 'b');
  auto original = disk.open("/data/original", io::OpenMode::create).value();
  ASSERT_TRUE(original->write(0, as_bytes(content)));
  const std::string key = view_copy_key("secret", "salt");
  std::string sent = sim::run(world, executor, io::read_to_end(send_view(std::move(original), key, {}), MiB)).value();
  EXPECT_FALSE(sent.contains("aaaaaaaa"));
  const auto copy = disk.open("/data/copy", io::OpenMode::create).value();
  const auto receive = [&](const std::string& bytes, const KeyRing& keys) {
    io::MemorySource body(as_bytes(bytes));
    return sim::run(world, executor, receive_view(body, *copy, keys, [](std::uint64_t) {}));
  };
  EXPECT_EQ(receive(sent, key).value(), content.size());
  std::vector<std::byte> stored(content.size());
  ASSERT_TRUE(copy->read(0, stored));
  EXPECT_TRUE(as_text(stored) == content);
  EXPECT_FALSE(receive(sent, view_copy_key("secret", "another salt")));
  EXPECT_FALSE(receive(sent.substr(sent.size() / 2) + sent.substr(0, sent.size() / 2), key));
  sent[sent.size() / 4] ^= 1;
  EXPECT_FALSE(receive(sent, key));
}

TEST(ViewExchange, RemovesOnlyLeftoverCopies) {
  sim::World world({.seed = 1});
  sim::SimDisk disk(world, "node");
  ASSERT_TRUE(disk.make_directories("/data"));
  for (const char* file : {"view-copy-0123.db", "view-copy-0123.db-wal", "view.db", "view.db-wal"}) {
    ASSERT_TRUE(disk.open(std::string("/data/") + file, io::OpenMode::create));
  }
  ViewExchange::remove_leftovers(disk, "/data");
  std::vector<std::string> left;
  for (const auto& entry : disk.list("/data").value()) left.push_back(entry.name);
  EXPECT_EQ(left, (std::vector<std::string>{"view.db", "view.db-wal"}));
}

}  // namespace
}  // namespace hansa::node::view_exchange_test
