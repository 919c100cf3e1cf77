// Tests to whom referrers belong. tests/system/extensions/images/parts_test.py does so with the pushes of BuildKit.
#include "catalog/query/image_parts.h"

#include <gtest/gtest.h>

#include "base/oci/attachment.h"
#include "catalog/testing/fixture.h"

namespace hansa::catalog::image_parts_test {
namespace {

using testing::digest;
using testing::image;
using testing::index;
using testing::name;
using testing::referrer;

class Attestations : public ::testing::Test, public testing::Fixture {
 protected:
  Attestations() { put("app", "platform", image({}), {"v1"}); }

  void attest(const std::string& id) { put("app", id, referrer("platform", oci::build_attestation_type)); }
  std::size_t attached() {
    auto snapshot = now();
    return attachments_of(snapshot, name("app"), digest("platform")).value().size();
  }
};

TEST_F(Attestations, LeaveTheirSubjectWhicheverComesFirstAndAlsoInARebuiltView) {
  attest("early");
  EXPECT_EQ(attached(), 1u);
  put("app", "index", index({"platform", "early", "late"}));
  attest("late");
  must(deleting_manifest("app", "index"));
  attest("early");
  for (const int version : {1, 2}) {
    close();
    open(version);
    EXPECT_EQ(attached(), 0u);
    EXPECT_FALSE(now().is_manifest_retained(name("app"), digest("early")).value());
    EXPECT_EQ(now().list_referrers(name("app"), digest("platform"), {}, std::nullopt, 9, MiB)->referrers.size(), 2u);
  }
}

TEST_F(Attestations, StayWithTheirSubjectInAnIndexOfReferrers) {
  attest("early");
  put("app", "index", index({"early", "late"}));
  attest("late");
  EXPECT_EQ(attached(), 2u);
}

TEST_F(Attestations, AreNotMissedByAnIndexThatWasPlannedOnAStaleView) {
  for (const std::size_t absent : {std::size_t{1}, meta::max_compares + 1}) {
    std::vector<std::string> children{"platform"};
    for (std::size_t i = 0; i < absent; ++i) children.push_back(std::to_string(absent + i));
    Plan stale;
    must([&](const Planning& planning) -> Result<Plan> {
      HANSA_TRY(stale, putting("app", "index", index(children))(planning));
      return Plan{};
    });
    attest(children.back());
    EXPECT_TRUE(conflicts(stale));
  }
}

TEST_F(Attestations, BeyondTheLimitsOfOneCommitTakeFurtherCommits) {
  constexpr std::size_t large = max_marking_bytes / 4;
  for (const auto& [count, bytes] :
       {std::pair{4 * max_marked_attestations + 1, std::size_t{1}}, std::pair{std::size_t{20}, large}}) {
    std::vector<std::string> children{"platform"};
    const auto manifest = referrer("platform", oci::build_attestation_type);
    manifest->annotations["note"] = std::string(bytes, 'x');
    for (std::size_t i = 0; i < count; ++i) put("app", children.emplace_back(std::to_string(bytes + i)), manifest);
    put("app", "index of " + children.back(), index(children));
    EXPECT_EQ(attached(), 0u);
  }
}

}  // namespace
}  // namespace hansa::catalog::image_parts_test
