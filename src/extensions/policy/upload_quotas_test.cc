// Tests of the bounds that a quota sets for uploads, and of the advice in their refusals.
#include "extensions/policy/upload_quotas.h"

#include <gtest/gtest.h>

#include <limits>

namespace hansa::policy::upload_quotas_test {
namespace {

constexpr std::uint64_t test_quota = 100 * MiB;

std::string upload_refusal(const catalog::Space& stored, std::uint64_t size, const catalog::BlobUses& uses = {},
                           std::uint64_t uploads = 0) {
  const auto checked = check_upload({.name = "web", .stored = stored, .uploads = uploads}, test_quota, size, uses);
  return checked ? "" : checked.error().message;
}

TEST(UploadQuotas, EachLimitAdmitsItsLastByteAndNamesTheWayOut) {
  EXPECT_EQ(upload_refusal({.tagged = test_quota}, test_quota), "");
  EXPECT_TRUE(upload_refusal({}, test_quota + 1).contains("`hansa namespaces update web --quota SIZE`"));
  EXPECT_TRUE(upload_refusal({.tagged = test_quota, .unattached = 1}, test_quota)
                  .contains("`hansa space prune --blobs --namespace web`"));
  EXPECT_TRUE(upload_refusal({}, 1, {}, 2 * test_quota).contains("open uploads take 200.0 MiB"));
  EXPECT_EQ(upload_refusal({.waiting = 10 * test_quota - 1}, 1), "");
  EXPECT_TRUE(upload_refusal({.waiting = 10 * test_quota}, 1).contains("`hansa gc`"));
  EXPECT_TRUE(check_upload({}, std::numeric_limits<std::uint64_t>::max(), GiB, {}));
}

TEST(UploadQuotas, TheQuotaThatARefusalForDeletedContentNamesAdmitsAnyBlob) {
  const catalog::Space stored{.waiting = 9000 * MiB};
  EXPECT_TRUE(upload_refusal(stored, 1).contains("`hansa namespaces update web --quota 1001MiB`"));
  EXPECT_TRUE(check_upload({.name = "web", .stored = stored}, 1001 * MiB, 1001 * MiB, {}));
}

TEST(UploadQuotas, StoredContentNeedsNoSpaceButItsOpenUploadsAreBounded) {
  const catalog::BlobUses stored{.stored = 1, .by_use = {1}};
  EXPECT_EQ(upload_refusal({.tagged = 5 * test_quota}, 2 * test_quota, stored), "");
  EXPECT_NE(upload_refusal({.tagged = 1}, 1, stored, 3 * test_quota), "");
}

TEST(UploadQuotas, AQuotaIsShortOnceLeftoversTakeMoreThanRemainsFree) {
  for (const std::uint64_t more : {0U, 1U}) {
    EXPECT_EQ(is_namespace_short({.tagged = 4 * GiB, .untagged = 3 * GiB + more}, 10 * GiB), more > 0);
    EXPECT_EQ(is_namespace_short({.tagged = 4 * GiB, .unattached = 8 * GiB + more}, 10 * GiB), more > 0);
    EXPECT_EQ(is_namespace_short({.tagged = 11 * GiB, .waiting = 50 * GiB + more}, 10 * GiB), more > 0);
    EXPECT_EQ(is_repository_short({.tagged = 4 * GiB, .untagged = 48 * GiB + more}, 10 * GiB), more > 0);
    EXPECT_EQ(is_repository_short({.unattached = 10 * GiB + more}, 10 * GiB), more > 0);
  }
}

TEST(UploadQuotas, ALateForeignLayerMustFitTheQuotaItself) {
  const catalog::BlobUses awaited{.stored = 0, .by_use = {1}};
  EXPECT_EQ(upload_refusal({.tagged = test_quota - 1}, 1, awaited), "");
  EXPECT_NE(upload_refusal({.tagged = test_quota - 1}, 2, awaited), "");
}

}  // namespace
}  // namespace hansa::policy::upload_quotas_test
