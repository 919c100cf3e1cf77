// Tests the encoding of entries and the rules of the state machine.
#include "store/meta/log/state_machine.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "store/meta/log/frame.h"
#include "store/meta/log/store.h"

namespace hansa::meta::log::state_machine_test {
namespace {

std::string batch_of(BatchId id, const Operation& operation) {
  const std::string encoded = encode_operation(operation);
  return encode_batch(id, std::vector<std::string_view>{encoded});
}

class StateMachine : public ::testing::Test {
 protected:
  StateMachine() {
    apply({batch_of({0, 11, 0}, op::OpenNodeLease{1000, 2}), batch_of({0, 22, 0}, op::OpenNodeLease{1000, 1})});
  }
  Effects apply(const std::vector<std::string>& batches) {
    const Entry entry =
        make_entry("c1", 1, state.position, std::vector<std::string_view>(batches.begin(), batches.end()));
    return apply_entries(state, {&entry, 1}, [](const std::string&) { return Result<KeyValue>(KeyValue{}); }).value();
  }
  static Commit write(LeaseId lease = 0) { return {"op", {}, {{"k", "v", lease}}, {}}; }
  State state;
};

TEST_F(StateMachine, SkipsSecondCopiesAndBatchesThatWereOvertaken) {
  const std::string second = batch_of({1, 11, 2}, write());
  EXPECT_EQ(apply({second, second}).batches.size(), 1U);
  EXPECT_TRUE(apply({second, batch_of({1, 11, 1}, write())}).batches.empty());
  EXPECT_EQ(state.revision, 1U);
}

TEST_F(StateMachine, SkipsUndecodableBatchesAndThoseWithoutTheirNodeLease) {
  const Effects effects = apply({"nonsense", batch_of({1, 99, 1}, write()), batch_of({7, 11, 1}, write()),
                                 batch_of({2, 22, 1}, op::CloseNodeLease{}), batch_of({2, 22, 2}, write()),
                                 batch_of({0, 33, 0}, write()), batch_of({1, 11, 1}, write())});
  ASSERT_EQ(effects.changes.size(), 1U);
  EXPECT_EQ(effects.batches.back().id, (BatchId{1, 11, 1}));
}

TEST_F(StateMachine, AnExpiryHasNoEffectAfterARenewal) {
  apply({batch_of({2, 22, 1}, write(LeaseId{2} << node_lease_shift)), batch_of({1, 11, 1}, op::ExpireNodeLease{2, 0})});
  EXPECT_EQ(state.leased_keys.size(), 1U);
  apply({batch_of({1, 11, 2}, op::ExpireNodeLease{2, 1})});
  EXPECT_FALSE(state.node_leases.contains(2));
  EXPECT_TRUE(state.leased_keys.empty());
}

TEST_F(StateMachine, TheFormatRisesOnlyWhenAllNodesSupportIt) {
  apply({batch_of({1, 11, 1}, op::RaiseFormat{2})});
  EXPECT_EQ(state.format, 1U);
  apply({batch_of({2, 22, 1}, op::CloseNodeLease{}), batch_of({1, 11, 2}, op::RaiseFormat{2})});
  EXPECT_EQ(state.format, 2U);
}

TEST_F(StateMachine, TheStateSurvivesItsEncoding) {
  apply({batch_of({2, 22, 1}, write(LeaseId{2} << node_lease_shift)), batch_of({1, 11, 1}, op::RecordDeletion{5})});
  EXPECT_TRUE(decode_state(encode_state("c1", state), "c1").value() == state);
}

TEST(EntryEncoding, DetectsAnyFlippedByteAnyTruncationAndAnotherCluster) {
  const std::string batch = batch_of({1, 2, 3}, op::Renew{});
  const Entry entry = make_entry("c1", 1, {}, std::vector<std::string_view>{batch});
  for (std::size_t i = 0; i < entry.bytes->size(); ++i) {
    std::string bytes = *entry.bytes;
    bytes[i] ^= 1;
    EXPECT_FALSE(decode_entry(io::share_bytes(bytes), "c1")) << i;
    EXPECT_FALSE(decode_entry(io::share_bytes(entry.bytes->substr(0, i)), "c1")) << i;
  }
  EXPECT_FALSE(decode_entry(entry.bytes, "c2"));
}

TEST(EntryEncoding, KeepsItsStoredFormat) {
  const Commit commit{"o", {{"a", 5, Compare::Field::create}}, {{"b", "c", 6}}, {"d"}};
  EXPECT_EQ(hex_encode(as_bytes(encode_operation(commit))),
            "01000000016f"
            "000000010000000161000000000000000501"
            "00000001000000016200000001630000000000000006"
            "000000010000000164");
  for (const Operation& operation : std::vector<Operation>{
           op::Renew{}, commit, op::OpenNodeLease{1, 2}, op::CloseNodeLease{}, op::ExpireNodeLease{3, 4},
           op::ReleaseLease{5}, op::RaiseFormat{6}, op::ClearAlarm{}, op::RecordDeletion{7}, op::Seal{}}) {
    EXPECT_EQ(encode_operation(decode_batch(batch_of({}, operation)).value().operations.at(0)),
              encode_operation(operation));
  }
}

TEST(EntryEncoding, TheLargestLegalCommitFitsAnItem) {
  Commit commit{.operation = std::string(256, 'o'), .compares = {}, .puts = {}, .deletes = {}};
  commit.compares.resize(max_compares);
  for (std::size_t i = 1; i < max_writes; ++i) commit.puts.push_back({std::string(1, static_cast<char>(i)), ""});
  commit.puts[0].value.resize(max_commit_bytes - commit.puts.size());
  ASSERT_TRUE(check_limits(commit));
  EXPECT_LE(length_bytes + encode_operation(commit).size(), max_batch_payload);
  const std::string full(max_entry_payload - length_bytes, 'x');
  const Entry entry = make_entry(std::string(max_cluster_id_bytes, 'c'), 1, {1, std::string(32, 'h')},
                                 std::vector<std::string_view>{full});
  EXPECT_LE(entry.bytes->size(), max_item_bytes);
  commit.operation += 'o';
  EXPECT_FALSE(check_limits(commit));
}

}  // namespace
}  // namespace hansa::meta::log::state_machine_test
