#include "extensions/scan/settings/settings.h"

#include <gtest/gtest.h>

#include <string>

namespace hansa::scan::settings_test {
namespace {

std::string parts_of(const std::string& text) {
  const auto source = parse_database_source(text, "2");
  if (!source) return "error";
  std::string out;
  for (const std::string& url : source->urls) out += url + " ";
  return out + source->repository.text() + " " + oci::to_string(source->reference);
}

TEST(DatabaseSource, IsReadAsTrivyReadsIt) {
  const std::string digest = "sha256:" + std::string(64, 'a');
  EXPECT_EQ(parts_of("ghcr.io/aquasecurity/trivy-db"), "https://ghcr.io aquasecurity/trivy-db 2");
  EXPECT_EQ(parts_of("aquasec/trivy-db:3"), "https://docker.io aquasec/trivy-db 3");
  EXPECT_EQ(parts_of("host:5000/db:3@" + digest), "https://host:5000 db " + digest);
  EXPECT_EQ(parts_of("localhost:5000/db"), "https://localhost:5000 http://localhost:5000 db 2");
}

TEST(DatabaseSource, MayNameASchemeOrThisRegistry) {
  EXPECT_EQ(parts_of("http://mirror/db"), "http://mirror db 2");
  EXPECT_EQ(parts_of("local:trivy/db:latest"), "trivy/db latest");
  for (const char* text : {"local:", "http://mirror", "a.example/", "a.example/db:", "ann:secret@a.example/db"}) {
    EXPECT_EQ(parts_of(text), "error") << text;
  }
}

}  // namespace
}  // namespace hansa::scan::settings_test
