// Tests the read side of the distribution API: manifests, blobs and lists.
#include <gtest/gtest.h>

#include "host/api/distribution/blob_content.h"
#include "host/api/distribution/distribution.h"
#include "host/api/testing/fixture.h"
#include "host/api/testing/memory_registry.h"
#include "net/http/protocol/range.h"

namespace hansa::api::distribution::pull_test {
namespace {

using http::Method;
using testing::expect_error;
using testing::header;
using testing::text_of;

oci::Digest digest_of(std::string_view text) {
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(text));
}

class PullTest : public ::testing::Test {
 protected:
  PullTest() {
    fixture.set_routes(routes());
    auto& r = registry.repositories["r"];
    r.manifests[manifest] = {std::string(oci::media_type::image_manifest), "{m}"};
    r.tags.emplace("v1", manifest);
    r.blobs[blob] = content;
  }
  std::string stream_of(const http::Response& response) {
    const auto& stream = std::get<http::StreamBody>(response.body);
    std::string all;
    std::string buffer(7, '\0');
    while (true) {
      const auto count =
          sim::run(fixture.world, fixture.executor, stream.source->read(std::as_writable_bytes(std::span(buffer))));
      EXPECT_TRUE(count);
      if (*count == 0) break;
      all += buffer.substr(0, *count);
    }
    EXPECT_EQ(stream.length, all.size());
    return all;
  }
  http::Response range(const std::string& field) { return fixture.get(blob_url, {{"Range", field}}); }

  const std::string content = "0123456789abcdefghij";
  const oci::Digest manifest = digest_of("{m}");
  const oci::Digest blob = digest_of(content);
  const std::string blob_url = "/v2/r/blobs/" + blob.text();
  testing::MemoryRegistry registry;
  testing::Fixture fixture{registry};
};

// Every read that is served without a quorum succeeds, has a Warning header and is counted (P6).
TEST_F(PullTest, StaleAnswersCarryAWarningAndAreCounted) {
  const std::vector<std::string> reads = {"/v2/r/manifests/v1", blob_url, "/v2/r/tags/list", "/v2/_catalog",
                                          "/v2/r/referrers/" + manifest.text()};
  for (const auto& target : reads) EXPECT_FALSE(fixture.get(target).headers.get("Warning")) << target;
  registry.stale = true;
  for (const auto& target : reads) {
    const auto response = fixture.get(target);
    EXPECT_EQ(response.status, 200) << target;
    EXPECT_TRUE(header(response, "Warning").starts_with("299 - \"")) << target;
  }
  for (const auto& target : {reads[0], reads[1]}) {
    EXPECT_TRUE(fixture.send(Method::head, target).headers.get("Warning")) << target;
    const std::string tag = header(fixture.get(target), "ETag");
    EXPECT_TRUE(fixture.get(target, {{"If-None-Match", tag}}).headers.get("Warning")) << target;
  }
  EXPECT_TRUE(range("bytes=2-4").headers.get("Warning"));
  EXPECT_NE(fixture.metrics.render().find("hansa_stale_answers_total 12"), std::string::npos);
}

// A cluster member may redirect the client with status 307 and a ticket. The response must not be cached.
TEST_F(PullTest, BlobRedirectCarriesTicket) {
  registry.elsewhere = registry::BlobRedirect{.url = "http://n2.example:5000", .ticket = "5f.ab"};
  const auto response = fixture.get(blob_url, {{"Range", "bytes=5-9"}});
  EXPECT_EQ(response.status, 307);
  EXPECT_EQ(header(response, "Location"), "http://n2.example:5000" + blob_url + "?ticket=5f.ab");
  EXPECT_EQ(header(response, "Cache-Control"), "no-store");
  EXPECT_EQ(text_of(response), "");
  EXPECT_TRUE(registry.last_pull.may_redirect);
  EXPECT_EQ(registry.last_pull.offset, 5U);
  EXPECT_EQ(registry.last_pull.length, 5U);
  EXPECT_FALSE(registry.last_pull.client.empty());
  EXPECT_EQ(fixture.get(blob_url, {{"If-None-Match", "*"}}).status, 304) << "a conditional hit is not redirected";
}

TEST_F(PullTest, RedirectWithoutATicketUsesTheUrlUnchanged) {
  registry.elsewhere = registry::BlobRedirect{.url = "https://bucket.example/key?signature=a%2Fb", .ticket = ""};
  EXPECT_EQ(header(fixture.get(blob_url), "Location"), registry.elsewhere->url);
}

TEST_F(PullTest, SuffixRangeIsPassedToTheRegistry) {
  for (const std::string range : {"bytes=0-", "bytes=5-9", "bytes=-5", "bytes=0-1,5-6"}) {
    fixture.get(blob_url, {{"Range", range}});
    EXPECT_EQ(registry.last_pull.suffix, range == "bytes=-5" ? 5U : 0U) << range;
  }
}

TEST_F(PullTest, TicketReplacesCredentials) {
  fixture.users.on = true;
  expect_error(fixture.get(blob_url), 401, "UNAUTHORIZED");
  EXPECT_EQ(fixture.get(blob_url + "?ticket=5f.ab").status, 200);
  EXPECT_EQ(registry.last_pull.ticket, "5f.ab");
  EXPECT_EQ(fixture.get(blob_url + "?ticket=5f.ab", {{"Authorization", "nonsense"}}).status, 200);
  // A rejected ticket does not trigger a login challenge.
  registry.failure = make_error(ErrorCode::denied, Subject::blob, "the ticket has expired");
  const auto refused = fixture.get(blob_url + "?ticket=5f.ab");
  expect_error(refused, 403, "DENIED");
  EXPECT_FALSE(refused.headers.get("WWW-Authenticate"));
  // A ticket is valid only for blob reads.
  EXPECT_EQ(fixture.get("/v2/r/manifests/v1?ticket=5f.ab").status, 401);
  EXPECT_EQ(fixture.send(Method::del, blob_url + "?ticket=5f.ab").status, 401);
}

TEST_F(PullTest, PingIsEmptyJsonAndNamesTheChallengeWhenThereAreUsers) {
  const auto response = fixture.get("/v2/");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(header(response, "Content-Type"), "application/json");
  EXPECT_FALSE(response.headers.get("WWW-Authenticate"));
  EXPECT_EQ(fixture.send(Method::head, "/v2/").status, 200);
  fixture.users.on = true;
  EXPECT_EQ(header(fixture.get("/v2/", {{"Authorization", "alice"}}), "WWW-Authenticate"), R"(Basic realm="here")");
}

TEST_F(PullTest, ManifestIsServedByTagAndByDigest) {
  for (const std::string& reference : {std::string("v1"), manifest.text(), "sha256%3A" + manifest.hex()}) {
    const auto response = fixture.get("/v2/r/manifests/" + reference);
    EXPECT_EQ(response.status, 200);
    EXPECT_EQ(text_of(response), "{m}");
    EXPECT_EQ(header(response, "Content-Type"), oci::media_type::image_manifest);
    EXPECT_EQ(header(response, "Docker-Content-Digest"), manifest.text());
    EXPECT_EQ(header(response, "ETag"), "\"" + manifest.text() + "\"");
    const auto head = fixture.send(Method::head, "/v2/r/manifests/" + reference);
    EXPECT_EQ(head.status, 200);
    EXPECT_EQ(head.head_length, 3U);
    EXPECT_EQ(header(head, "Docker-Content-Digest"), manifest.text());
  }
}

TEST_F(PullTest, UnknownAndInvalidReferencesGetSpecErrors) {
  expect_error(fixture.get("/v2/r/manifests/v2"), 404, "MANIFEST_UNKNOWN");
  expect_error(fixture.get("/v2/r/manifests/.bad"), 404, "MANIFEST_UNKNOWN");
  expect_error(fixture.get("/v2/r/manifests/" + std::string(129, 'x')), 404, "MANIFEST_UNKNOWN");
  expect_error(fixture.get("/v2/r/manifests/sha256:baddigeststring"), 400, "DIGEST_INVALID");
  expect_error(fixture.get("/v2/r/blobs/sha256:baddigeststring"), 400, "DIGEST_INVALID");
  EXPECT_EQ(fixture.send(Method::head, "/v2/r/blobs/nothing").status, 400);
  expect_error(fixture.get("/v2/r/blobs/" + digest_of("x").text()), 404, "BLOB_UNKNOWN");
}

TEST_F(PullTest, IfNoneMatchHitIs304) {
  const std::string tag = "\"" + manifest.text() + "\"";
  for (const std::string& field : {tag, "W/" + tag, "\"x\", " + tag, std::string("*")}) {
    const auto response = fixture.get("/v2/r/manifests/v1", {{"If-None-Match", field}});
    EXPECT_EQ(response.status, 304) << field;
    EXPECT_EQ(text_of(response), "");
    EXPECT_EQ(header(response, "ETag"), tag);
    EXPECT_EQ(fixture.send(Method::head, "/v2/r/manifests/v1", {{"If-None-Match", field}}).status, 304);
  }
  EXPECT_EQ(fixture.get("/v2/r/manifests/v1", {{"If-None-Match", "\"x\""}}).status, 200);
  EXPECT_EQ(fixture.get(blob_url, {{"If-None-Match", "\"" + blob.text() + "\""}}).status, 304);
}

TEST_F(PullTest, ABlobIsSentFromItsFileWithVerification) {
  registry.descriptor = 5;
  const auto response = fixture.get(blob_url);
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(header(response, "Content-Type"), "application/x-layer");
  EXPECT_EQ(header(response, "Content-Security-Policy"), "default-src 'none'; sandbox");
  EXPECT_EQ(header(response, "X-Content-Type-Options"), "nosniff");
  EXPECT_EQ(header(response, "Accept-Ranges"), "bytes");
  EXPECT_EQ(header(response, "Docker-Content-Digest"), blob.text());
  const auto& file = std::get<http::FileBody>(response.body);
  EXPECT_EQ(file.descriptor, 5);
  EXPECT_EQ(file.offset, 0U);
  EXPECT_EQ(file.length, 20U);
  EXPECT_NE(file.keep, nullptr);
  EXPECT_TRUE(file.prepare);
  const auto head = fixture.send(Method::head, blob_url);
  EXPECT_EQ(head.head_length, 20U);
  EXPECT_EQ(header(head, "Accept-Ranges"), "bytes");
}

TEST_F(PullTest, ABlobWithoutAFileIsStreamed) {
  EXPECT_EQ(stream_of(fixture.get(blob_url)), content);
}

TEST_F(PullTest, ADamagedBlobIs503AndNever404) {
  registry.blobs_corrupt = true;
  const auto response = fixture.get(blob_url);
  expect_error(response, 503, "UNAVAILABLE");
  EXPECT_EQ(header(response, "Retry-After"), "1");
}

TEST_F(PullTest, AnEmptyBlobIsSent) {
  const oci::Digest empty = digest_of("");
  registry.repositories["r"].blobs[empty] = "";
  const auto response = fixture.get("/v2/r/blobs/" + empty.text());
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(text_of(response), "");
}

TEST_F(PullTest, OneRangeIs206) {
  struct Case {
    std::string field, range, bytes;
  };
  for (const auto& c : {Case{"bytes=5-9", "bytes 5-9/20", "56789"}, Case{"bytes=15-", "bytes 15-19/20", "fghij"},
                        Case{"bytes=-3", "bytes 17-19/20", "hij"}, Case{"bytes=18-99", "bytes 18-19/20", "ij"},
                        Case{"bytes=0-0", "bytes 0-0/20", "0"}}) {
    const auto response = range(c.field);
    EXPECT_EQ(response.status, 206) << c.field;
    EXPECT_EQ(header(response, "Content-Range"), c.range);
    EXPECT_EQ(stream_of(response), c.bytes);
  }
}

TEST_F(PullTest, RangesOutsideOrReversedAre416WithTheSize) {
  for (const std::string field : {"bytes=20-", "bytes=5-4", "bytes=x", "bytes=-0"}) {
    const auto response = range(field);
    EXPECT_EQ(response.status, 416) << field;
    EXPECT_EQ(header(response, "Content-Range"), "bytes */20");
  }
  EXPECT_EQ(range("lines=1-2").status, 200);
}

// Sending the whole layer instead would defeat the ranges. Clients retry a 400 with fewer ranges.
TEST_F(PullTest, TooManyRangesAreRefused) {
  std::string many = "bytes=0-0";
  for (std::size_t i = 1; i < http::max_ranges; ++i) many += ",2-2";
  EXPECT_EQ(range(many).status, 206);
  expect_error(range(many + ",4-4"), 400, "UNSUPPORTED");
}

TEST_F(PullTest, SeveralRangesAreOneMultipartBody) {
  const std::string boundary = blob.hex().substr(0, 40);
  const std::string expected =
      "--" + boundary + "\r\nContent-Type: application/x-layer\r\nContent-Range: bytes 0-1/20\r\n\r\n01\r\n--" +
      boundary + "\r\nContent-Type: application/x-layer\r\nContent-Range: bytes 10-12/20\r\n\r\nabc\r\n--" + boundary +
      "--\r\n";
  const auto streamed = range("bytes=0-1,10-12");
  EXPECT_EQ(streamed.status, 206);
  EXPECT_EQ(header(streamed, "Content-Type"), "multipart/byteranges; boundary=" + boundary);
  EXPECT_EQ(stream_of(streamed), expected);

  registry.descriptor = 5;
  const auto sent = range("bytes=0-1,10-12");
  std::string seen;
  for (const auto& part : std::get<std::vector<std::variant<std::string, http::FileBody>>>(sent.body)) {
    if (const auto* text = std::get_if<std::string>(&part)) {
      seen += *text;
    } else {
      const auto& file = std::get<http::FileBody>(part);
      seen += content.substr(file.offset, file.length);
    }
  }
  EXPECT_EQ(seen, expected);
}

TEST_F(PullTest, IfRangeHoldsOnlyForTheSameContent) {
  EXPECT_EQ(fixture.get(blob_url, {{"Range", "bytes=0-1"}, {"If-Range", "\"" + blob.text() + "\""}}).status, 206);
  EXPECT_EQ(fixture.get(blob_url, {{"Range", "bytes=0-1"}, {"If-Range", "\"other\""}}).status, 200);
  EXPECT_EQ(fixture.get(blob_url, {{"Range", "bytes=0-1"}, {"If-Range", "Tue, 24 Nov 2026 03:25:00 GMT"}}).status, 200);
}

TEST_F(PullTest, TagsComeInPagesWithARelativeLink) {
  auto& tags = registry.repositories["r"].tags;
  for (const std::string tag : {"a", "b", "c"}) tags.emplace(tag, manifest);
  EXPECT_EQ(text_of(fixture.get("/v2/r/tags/list")), R"({"name":"r","tags":["a","b","c","v1"]})");
  const auto page = fixture.get("/v2/r/tags/list?n=2");
  EXPECT_EQ(text_of(page), R"({"name":"r","tags":["a","b"]})");
  EXPECT_EQ(header(page, "Link"), R"(</v2/r/tags/list?n=2&last=b>; rel="next")");
  const auto last = fixture.get("/v2/r/tags/list?n=2&last=b");
  EXPECT_EQ(text_of(last), R"({"name":"r","tags":["c","v1"]})");
  EXPECT_FALSE(last.headers.get("Link"));
  // The name in "last" need not exist.
  EXPECT_EQ(text_of(fixture.get("/v2/r/tags/list?last=bb")), R"({"name":"r","tags":["c","v1"]})");
  const auto none = fixture.get("/v2/r/tags/list?n=0");
  EXPECT_EQ(text_of(none), R"({"name":"r","tags":[]})");
  EXPECT_FALSE(none.headers.get("Link"));
  EXPECT_EQ(text_of(fixture.get("/v2/r/tags/list?n=99999999&ns=docker.io")),
            R"({"name":"r","tags":["a","b","c","v1"]})");
}

TEST_F(PullTest, TagListIgnoresALimitThatIsNotACount) {
  for (const std::string query : {"n=x", "n=-1", "n=", "n=9&n=1", "last=&last=b"}) {
    EXPECT_EQ(text_of(fixture.get("/v2/r/tags/list?" + query)), text_of(fixture.get("/v2/r/tags/list"))) << query;
  }
  expect_error(fixture.get("/v2/unknown/tags/list"), 404, "NAME_UNKNOWN");
}

TEST_F(PullTest, LongListSpansSeveralRegistryPages) {
  auto& tags = registry.repositories["r"].tags;
  tags.clear();
  for (int i = 0; i < 2500; ++i) tags.emplace("t" + std::to_string(10000 + i), manifest);
  const auto response = fixture.get("/v2/r/tags/list");
  EXPECT_EQ(std::ranges::count(text_of(response), 't'), 2500 + 1);  // One more for the key "tags".
  EXPECT_NE(header(fixture.get("/v2/r/tags/list?n=1500"), "Link").find("last=t11499>"), std::string::npos);
}

TEST_F(PullTest, TheCatalogIsNeverNullAndTakesAnyN) {
  EXPECT_EQ(text_of(fixture.get("/v2/_catalog?n=x")), R"({"repositories":["r"]})");
  registry.repositories["s/t"];
  const auto page = fixture.get("/v2/_catalog?n=1");
  EXPECT_EQ(text_of(page), R"({"repositories":["r"]})");
  EXPECT_EQ(header(page, "Link"), R"(</v2/_catalog?n=1&last=r>; rel="next")");
  registry.repositories.clear();
  EXPECT_EQ(text_of(fixture.get("/v2/_catalog")), R"({"repositories":[]})");
}

TEST_F(PullTest, ReferrersAreAnIndexWithFilterAndPages) {
  auto& referrers = registry.repositories["r"].referrers;
  const oci::Digest a = *oci::Digest::parse("sha256:" + std::string(64, 'a'));
  const oci::Digest b = *oci::Digest::parse("sha256:" + std::string(64, 'b'));
  referrers.push_back({.descriptor = {"m/t", a, 7}, .artifact_type = "x/y", .annotations = {{"k", "v"}}});
  referrers.push_back({.descriptor = {"m/t", b, 8}, .artifact_type = "", .annotations = {}});
  const std::string url = "/v2/r/referrers/" + manifest.text();
  const auto all = fixture.get(url);
  EXPECT_EQ(header(all, "Content-Type"), oci::media_type::image_index);
  EXPECT_EQ(text_of(all), R"({"manifests":[{"annotations":{"k":"v"},"artifactType":"x/y","digest":")" + a.text() +
                              R"(","mediaType":"m/t","size":7},{"digest":")" + b.text() +
                              R"(","mediaType":"m/t","size":8}],"mediaType":")" +
                              std::string(oci::media_type::image_index) + R"(","schemaVersion":2})");
  EXPECT_FALSE(all.headers.get("OCI-Filters-Applied"));
  const auto page = fixture.get(url + "?artifactType=x%2Fy&artifactType=a+b&n=1");
  EXPECT_EQ(header(page, "OCI-Filters-Applied"), "artifactType");
  EXPECT_EQ(registry.requested_types, (std::vector<std::string>{"x/y", "a+b"}));
  EXPECT_EQ(header(page, "Link"), "</v2/r/referrers/" + manifest.text() + "?n=1&last=" + a.text() +
                                      R"(&artifactType=x/y&artifactType=a%2Bb>; rel="next")");
  const auto none = fixture.get("/v2/unknown/referrers/" + manifest.text());
  EXPECT_EQ(none.status, 200);
  EXPECT_NE(text_of(none).find(R"("manifests":[])"), std::string::npos);
  expect_error(fixture.get("/v2/r/referrers/v1"), 400, "DIGEST_INVALID");
}

// A partly fetched blob may be streamed only if the response ends with its last bytes, which wait for verification.
TEST(PullSpan, ReachesEndOnlyIfResponseEndsWithLastByte) {
  const PullSpan whole;
  EXPECT_EQ(span_of("bytes=0-"), (PullSpan{.offset = 0, .length = 1ULL << 60}));
  EXPECT_EQ(span_of("bytes=5-9"), (PullSpan{.offset = 5, .length = 5}));
  EXPECT_EQ(span_of("bytes=0-9,20-29"), (PullSpan{.offset = 0, .length = 10}));
  EXPECT_EQ(span_of("bytes=-5"), whole);
  EXPECT_EQ(span_of("lines=1-2"), whole);
  EXPECT_EQ(span_of("bytes=1152921504606846975-,0-9"), (PullSpan{.offset = 0, .length = 1}));
  EXPECT_EQ(span_of("bytes=-5,0-9"), (PullSpan{.offset = 0, .length = 1}));
}

}  // namespace
}  // namespace hansa::api::distribution::pull_test
