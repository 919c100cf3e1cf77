#include "net/aws/signature.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "net/aws/testing/signature_vectors.h"

namespace hansa::aws::signature_test {
namespace {

TEST(Signature, EqualsThatOfBotocore) {
  const io::WallTime now(std::chrono::seconds(1'795'490'700));
  for (const auto& vector : testing::signature_vectors) {
    const Request request{.method = vector.method,
                          .endpoint = *cloud::parse_endpoint(vector.endpoint),
                          .path = vector.path,
                          .query = vector.query,
                          .headers = vector.headers,
                          .body = io::share_bytes(vector.body),
                          .hash_body = vector.mode == "signed"};
    const Credentials keys{.access_key = "AKID", .secret_key = "secret/key+", .session_token = vector.token};
    const Scope scope{.region = "eu-west-1", .service = vector.service};
    const std::string signed_text =
        vector.mode == "presigned"
            ? presign(request, keys, scope, now, std::chrono::minutes(15))
            : std::string(*io::find_header(sign(request, keys, scope, now).headers, "Authorization"));
    EXPECT_THAT(signed_text, ::testing::EndsWith("Signature=" + vector.signature)) << vector.endpoint << vector.path;
  }
}

}  // namespace
}  // namespace hansa::aws::signature_test
