#include "extensions/scan/results/report.h"

#include <gtest/gtest.h>

namespace hansa::scan::report_test {
namespace {

constexpr std::string_view trivy_output = R"({"SchemaVersion": 2, "Results": [
  {"Vulnerabilities": [
    {"VulnerabilityID": "GHSA-1", "PkgName": "b", "Severity": "new", "References": ["https://a", "https://nvd.nist.gov/1"]},
    {"VulnerabilityID": "CVE-2", "PkgName": "z", "InstalledVersion": "1", "Severity": "LOW", "Title": "first",
     "PrimaryURL": "https://avd.aquasec.com/nvd/cve-2"}]},
  {"Vulnerabilities": null},
  {"Vulnerabilities": [
    {"VulnerabilityID": "CVE-2", "PkgName": "a", "PkgPath": "p", "FixedVersion": "3", "Severity": "HIGH"}]}]})";

TEST(ScanReport, GroupsFindingsByIdWithTheirHighestSeverity) {
  const auto report = parse_trivy_report(trivy_output);
  ASSERT_TRUE(report);
  const Report expected{{{"CVE-2",
                          Severity::high,
                          "first",
                          "",
                          "https://www.cve.org/CVERecord?id=CVE-2",
                          {{"a", "p", "", "3"}, {"z", "", "1", ""}}},
                         {"GHSA-1", Severity::unknown, "", "", "https://nvd.nist.gov/1", {{"b", "", "", ""}}}}};
  EXPECT_EQ(encode_report(*report), encode_report(expected));
  EXPECT_TRUE(decode_report(encode_report(expected)).value() == expected);
  EXPECT_TRUE(merge_reports({&expected, &expected}) == expected);
  const Counts counts = count_findings(*report);
  EXPECT_EQ(counts.total(), 2U);
  EXPECT_EQ(counts.total_fixable(), 1U);
  EXPECT_EQ(counts.highest(), Severity::high);
}

TEST(ScanReport, UnexpectedInputIsNeverACleanReport) {
  EXPECT_TRUE(parse_trivy_report(R"({"SchemaVersion": 2})"));
  for (const char* text : {"", "{}", R"({"SchemaVersion": 3})", R"({"SchemaVersion": 2, "Results": {}})",
                           R"({"SchemaVersion": 2, "Results": [1]})", R"({"SchemaVersion": 2, "Results": [)",
                           R"({"SchemaVersion": 2, "Results": [{"Vulnerabilities": [{}]}]})"}) {
    EXPECT_FALSE(parse_trivy_report(text)) << text;
    EXPECT_FALSE(decode_report(text)) << text;
  }
}

}  // namespace
}  // namespace hansa::scan::report_test
