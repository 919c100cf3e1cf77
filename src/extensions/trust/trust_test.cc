// tests/system/extensions/trust/trust_test.py and tests/system/extensions/trust/cluster_trust_test.py compare the
// verdicts with those of the real tools.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>

#include "extensions/trust/cbor_item.h"
#include "extensions/trust/evidence_reader.h"
#include "extensions/trust/verdict.h"

namespace hansa::trust::trust_test {
namespace {

using namespace std::string_view_literals;

TEST(Cbor, MapsHaveIntegerAndTextKeys) {
  const auto map = decode_cbor("\xa2\x01\x38\x24\x61t\xc1\x1a\x00\x01\x00\x00"sv);  // {1: -37, "t": 1(65536)}
  ASSERT_TRUE(map);
  EXPECT_EQ(map->find(1)->number, -37);
  EXPECT_EQ(map->find("t")->items.at(0).number, 65536);
  EXPECT_EQ(map->find(2), nullptr);
}

TEST(Cbor, AmbiguousIncompleteAndExcessiveInputIsRefused) {
  EXPECT_FALSE(decode_cbor("\xa2\x01\x01\x01\x02"sv)) << "a duplicate key";
  EXPECT_FALSE(decode_cbor("\x01\x01"sv)) << "trailing bytes";
  EXPECT_FALSE(decode_cbor("\x9f\x01\xff"sv)) << "an indefinite length";
  EXPECT_FALSE(decode_cbor("\x45hi"sv)) << "a short string";
  EXPECT_FALSE(decode_cbor("\x83\x01"sv)) << "a short array";
  EXPECT_TRUE(decode_cbor(std::string(max_cbor_depth, '\x81') + '\x01'));
  EXPECT_FALSE(decode_cbor(std::string(max_cbor_depth + 1, '\x81') + '\x01'));
  EXPECT_TRUE(decode_cbor("\x99\x03\xff" + std::string(1023, '\x01')));
  EXPECT_FALSE(decode_cbor(std::string("\x99\x04\x00"sv) + std::string(1024, '\x01')));
}

TEST(EvidenceCache, TheLeastRecentlyUsedEntryGoesFirst) {
  auto examined = std::make_shared<Examined>();
  examined->evidence.push_back({.claim = CosignClaim{std::string(10'000, 'm'), "signature"}});
  EvidenceCache cache(25'000);
  cache.put("a", examined);
  cache.put("b", examined);
  cache.put("b", examined);
  EXPECT_TRUE(cache.find("a"));
  cache.put("c", examined);
  EXPECT_TRUE(cache.find("a"));
  EXPECT_FALSE(cache.find("b"));
  EXPECT_TRUE(cache.find("c"));
}

TEST(Verdict, SaysWhyNoAcceptedKeyHasSigned) {
  Verdict verdict;
  EXPECT_EQ(verdict.explain(), "it has no signature");
  verdict.signatures.push_back({.tool = Tool::notation, .status = Status::expired, .reason = "it has expired"});
  EXPECT_EQ(verdict.find_trusted(), nullptr);
  EXPECT_EQ(verdict.explain(), "its notation signature is not trusted: it has expired");
  verdict.signatures.push_back({.status = Status::trusted, .key_name = "test", .key_id = "1234"});
  EXPECT_NE(verdict.find_trusted(), nullptr);
  EXPECT_NE(verdict.find_trusted({"release", "1234"}), nullptr);
  EXPECT_EQ(verdict.find_trusted({"release", ""}), nullptr);
  EXPECT_EQ(verdict.explain({"release"}), R"(it is signed with the key "test", which is not accepted here)");
}

}  // namespace
}  // namespace hansa::trust::trust_test
