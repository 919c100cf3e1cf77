#include "base/oci/image_walk.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

namespace hansa::oci::image_walk_test {
namespace {

// Each manifest is a letter. Returns the letters in the order of the visits.
std::string walk_letters(ImageWalk<char>& walk, std::map<char, std::string> children,
                         std::map<char, std::string> attachments = {}) {
  std::string visited;
  while (const auto part = walk.next()) {
    visited += *part;
    for (const char attachment : attachments[*part]) walk.add_attachment(attachment);
    for (const char child : children[*part]) walk.add_child(child);
  }
  return visited;
}

TEST(ImageWalk, PushesASharedChildOnceBeforeBothIndexesAndAttachmentsAfterTheirSubjects) {
  ImageWalk walk('r');
  EXPECT_EQ(walk_letters(walk, {{'r', "iab"}, {'i', "b"}}, {{'r', "S"}, {'b', "T"}}), "ribTaS");
  EXPECT_EQ(std::string(walk.push_order().begin(), walk.push_order().end()), "bTiarS");
  EXPECT_TRUE(walk.require_complete());
}

TEST(ImageWalk, EndsIfAnAttachmentListsItsSubject) {
  ImageWalk walk('r');
  EXPECT_EQ(walk_letters(walk, {{'S', "r"}}, {{'r', "S"}}), "rS");
  EXPECT_FALSE(walk.is_partial());
}

TEST(ImageWalk, IsPartialOnlyBeyondTheLimitOfManifests) {
  ImageWalk at_limit('r', 3);
  EXPECT_EQ(walk_letters(at_limit, {{'r', "ab"}}), "rab");
  EXPECT_FALSE(at_limit.is_partial());
  ImageWalk beyond('r', 3);
  EXPECT_EQ(walk_letters(beyond, {{'r', "abc"}}), "rab");
  EXPECT_EQ(beyond.require_complete().error().code, ErrorCode::too_many);
}

TEST(ImageWalk, IsPartialOnlyBeyondTheLimitOfLevels) {
  for (const std::size_t levels : {max_image_depth, max_image_depth + 1}) {
    ImageWalk walk(std::size_t{0});
    while (const auto level = walk.next()) {
      if (*level < levels) walk.add_child(*level + 1);
    }
    EXPECT_EQ(walk.is_partial(), levels > max_image_depth);
  }
}

TEST(ImageWalk, AttachmentsAndTheirChildrenCannotHideAPlatform) {
  ImageWalk walk('r', 4);
  EXPECT_EQ(walk_letters(walk, {{'r', "ai"}, {'i', "b"}, {'S', "TUVW"}}, {{'a', "S"}}), "raSTUVib");
  EXPECT_TRUE(walk.is_partial());
}

}  // namespace
}  // namespace hansa::oci::image_walk_test
