#include "net/cloud/provider_settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <span>
#include <string>

#include "base/io/asio/testing/run_task.h"
#include "base/strings.h"

namespace hansa::cloud::provider_settings_test {
namespace {

using io::testing::outcome;

std::string code(std::string_view text) {
  return text.empty() ? "" : "`" + strings::replace_all(text, " ", "`, `") + "`";
}

std::string markdown(std::span<const ProviderSetting> table) {
  std::string text;
  for (const ProviderSetting& row : table) {
    std::string treatment = row.is_followed ? "Followed" : "Refused";
    if (!row.values.empty()) treatment += (row.is_followed ? ": " : ", except ") + code(row.values);
    std::string names = code(row.variable);
    if (!row.key.empty()) strings::append_item(names, ", ", code(row.key));
    text += "| " + names + " | " + treatment + " | " + strings::upper(row.text.substr(0, 1)) +
            std::string(row.text.substr(1)) + " |\n";
  }
  return text;
}

TEST(ProviderSettings, TheReferenceShowsExactlyTheTables) {
  std::ifstream file(HANSA_SOURCE_DIRECTORY "/docs/reference/cloud-settings.md");
  std::string rows;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with("| `")) rows += line + "\n";
  }
  EXPECT_EQ(rows, markdown(aws_settings) + markdown(google_settings) + markdown(azure_settings));
}

TEST(ProviderSettings, ARefusalNamesTheAlternativeAndQuotesNoSecret) {
  EXPECT_EQ(outcome(check_setting("AWS_STS_REGIONAL_ENDPOINTS", "Regional", "X")), "ok");
  EXPECT_THAT(outcome(check_setting("AWS_STS_REGIONAL_ENDPOINTS", "legacy", "X")),
              ::testing::HasSubstr("X is \"legacy\", which is not supported; remove it to use the STS of the region"));
  EXPECT_THAT(outcome(check_setting("AWS_USE_FIPS_ENDPOINT", "1", "X")), ::testing::HasSubstr("one of: true, false"));
  EXPECT_THAT(outcome(check_setting("AZURE_PASSWORD", "hidden", "X")),
              ::testing::HasSubstr("X is not supported; use a client secret"));
}

}  // namespace
}  // namespace hansa::cloud::provider_settings_test
