#include "cluster/membership/member_names.h"

#include <gtest/gtest.h>

namespace hansa::cluster::member_names_test {
namespace {

catalog::NodeRecord record_at(std::string url, std::string peer = "") {
  catalog::NodeRecord record;
  record.addresses = {.client = std::move(url), .peer = std::move(peer)};
  return record;
}

std::string resolved_by(const MemberNames& names, std::string_view text) {
  const auto id = names.resolve(text);
  return id ? *id : id.error().message;
}

TEST(MemberNames, NameIsTheShortestUniqueForm) {
  MemberNames names;
  names.add("a1", record_at("https://One.example/prefix"));
  names.add("b1", record_at("https://two.example"));
  names.add("b2", record_at("http://two.example:5000"));
  names.add("c1", record_at("http://[::1]:5000"));
  names.add("c2", record_at("http://[::1]:5000"));
  names.add("d1", record_at(""));
  const std::vector<std::pair<std::string, std::string>> expected = {{"a1", "one.example"},
                                                                     {"b1", "two.example:443"},
                                                                     {"b2", "two.example:5000"},
                                                                     {"c1", "[::1]:5000/c1"},
                                                                     {"d1", "d1"}};
  for (const auto& [id, name] : expected) {
    EXPECT_EQ(names.of(id), name);
    EXPECT_EQ(resolved_by(names, name), id);
    EXPECT_EQ(resolved_by(names, id), id);
  }
  EXPECT_EQ(names.in_text("a1, c1 and a11"), "one.example, [::1]:5000/c1 and a11");
  EXPECT_TRUE(resolved_by(names, "two.example").ends_with("names: two.example:443, two.example:5000"));
  EXPECT_TRUE(resolved_by(names, "[::1]:5000").ends_with("names: [::1]:5000/c1, [::1]:5000/c2"));
  EXPECT_EQ(resolved_by(names, "other"), "other");
  EXPECT_EQ(resolved_by(names, ""), "");
}

TEST(MemberNames, AUniqueFirstLabelNamesAMember) {
  MemberNames names;
  names.add("a", record_at("http://hansa-4.hansa-pods.default.svc:5000"));
  names.add("b", record_at("http://hansa-40.hansa-pods.default.svc:5000"));
  names.add("c", record_at("http://node.east.example", "inner.example:5001"));
  names.add("d", record_at("http://node.west.example"));
  names.add("e", record_at("http://10.0.0.1:5000"));
  EXPECT_EQ(resolved_by(names, "Hansa-4"), "a");
  EXPECT_EQ(resolved_by(names, "inner"), "c");
  EXPECT_TRUE(resolved_by(names, "node").ends_with("names: node.east.example, node.west.example"));
  EXPECT_EQ(resolved_by(names, "hansa"), "hansa");
  EXPECT_EQ(resolved_by(names, "10"), "10");
  names.add("f", record_at("http://hansa-4:5000"));
  EXPECT_EQ(resolved_by(names, "hansa-4"), "f");
}

TEST(MemberNames, DrainedNodeMatchesOnlyIfNoMemberDoes) {
  catalog::NodeRecord drained = record_at("http://one:5000", "inner:5001");
  drained.state = catalog::NodeState::gone;
  drained.drained = true;
  MemberNames names;
  names.add("old", drained);
  EXPECT_EQ(resolved_by(names, "ONE"), "old");
  EXPECT_EQ(resolved_by(names, "inner"), "old");
  names.add("new", record_at("http://one:5000"));
  EXPECT_EQ(names.of("new"), "one");
  EXPECT_EQ(resolved_by(names, "one:5000"), "new");
  EXPECT_EQ(resolved_by(names, names.of("old")), "old");
}

}  // namespace
}  // namespace hansa::cluster::member_names_test
