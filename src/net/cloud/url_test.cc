#include "net/cloud/url.h"

#include <gtest/gtest.h>

namespace hansa::cloud::url_test {
namespace {

std::string text_or_refusal(const Result<Url>& url) {
  return url ? url->text() : "refused";
}

TEST(Url, KeepsTheBytesThatASignatureCovers) {
  for (const char* text : {"https://a/%41%3a%2f//../b?x[0]=%7e+%zz%", "http://10.0.0.1.example:81/?", "http://a_b/",
                           "https://[::ffff:10.0.0.1]:80/[x]"}) {
    EXPECT_EQ(text_or_refusal(parse_url(text)), text);
  }
  EXPECT_EQ(text_or_refusal(resolve_url({"https://a", "/%7e/b", ""}, "%41%3a?x[0]=+%")),
            "https://a/%7e/%41%3a?x[0]=+%");
}

TEST(Url, RefusesAServerThatAnotherParserCouldReadDifferently) {
  for (const char* text :
       {"https://a@b", "https://@b", "https://a\\b", "https://%61", "https://a:", "https://a:65537", "https://a:1:2",
        "https://[::1", "https://[::1]x", "https://[::1]@b", "https://a:1x", "https://[a]", "https://[v1.a]",
        "https://[fe80::1%25eth0]", "https:///a", "https:a", "//a", "/a", " https://a"}) {
    EXPECT_FALSE(parse_url(text)) << text;
    EXPECT_FALSE(parse_endpoint(text, "")) << text;
  }
}

TEST(Url, ResolutionRemovesDotSegmentsAndKeepsTheOrigin) {
  const Url base{"https://a", "/b/c/d", "?q"};
  for (const auto& [reference, expected] : Query{{"", "/b/c/d?q"},
                                                 {"e/../f", "/b/c/f"},
                                                 {"..", "/b/"},
                                                 {"/..", "/"},
                                                 {"../../../../e", "/e"},
                                                 {"/.//e", "//e"},
                                                 {"\\\\e", "/b/c/%5C%5Ce"}}) {
    EXPECT_EQ(text_or_refusal(resolve_url(base, reference)), "https://a" + expected) << reference;
  }
}

TEST(Url, AddressHasThePortWrittenOut) {
  EXPECT_EQ(parse_endpoint("https://r1.example/")->address(), "r1.example:443");
  EXPECT_EQ(parse_endpoint("http://[fd00::1]")->address(), "[fd00::1]:80");
  EXPECT_EQ(parse_url("http://[fd00::1]:5000/a?b")->server().address(), "[fd00::1]:5000");
}

}  // namespace
}  // namespace hansa::cloud::url_test
