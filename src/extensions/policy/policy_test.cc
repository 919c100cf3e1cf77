#include <gtest/gtest.h>

#include <initializer_list>
#include <string>
#include <vector>

#include "extensions/policy/attachments.h"
#include "extensions/policy/settings.h"

namespace hansa::policy::policy_test {
namespace {

constexpr const char* image_config = "application/vnd.oci.image.config.v1+json";
constexpr const char* archive = "application/vnd.oci.image.layer.v1.tar+gzip";

std::vector<catalog::ReferenceItem> manifest_with(const char* config, std::initializer_list<const char*> layers) {
  std::vector<catalog::ReferenceItem> references;
  const auto add = [&references](catalog::ReferenceKind kind, const char* type) {
    references.emplace_back().kind = kind;
    references.back().descriptor.media_type = type;
  };
  add(catalog::ReferenceKind::config, config);
  for (const char* layer : layers) add(catalog::ReferenceKind::layer, layer);
  return references;
}

std::string subject_tag(const std::string& suffix) {
  return "sha256-" + std::string(64, 'a') + suffix;
}

TEST(Attachments, NeedAtLeastOneLayerAndNoneOfAnotherType) {
  EXPECT_TRUE(has_only_attachment_layers(manifest_with(image_config, {"application/cose", "text/spdx+json"})));
  EXPECT_FALSE(has_only_attachment_layers(manifest_with(image_config, {"application/cose", archive})));
  EXPECT_FALSE(has_only_attachment_layers(manifest_with(image_config, {})));
}

TEST(Attachments, AnImageIsWhateverARuntimeAccepts) {
  EXPECT_TRUE(has_image_config(manifest_with(image_config, {archive})));
  EXPECT_TRUE(has_image_config(manifest_with("application/octet-stream", {archive})));
  EXPECT_FALSE(has_image_config(manifest_with("application/vnd.oci.empty.v1+json", {"application/json"})));
}

TEST(Attachments, TagsAreRecognisedOnlyInTheirExactForm) {
  EXPECT_TRUE(is_referrers_tag(subject_tag("")));
  EXPECT_TRUE(is_cosign_signature_tag(subject_tag(".sig")));
  for (const std::string& tag : {subject_tag(".att"), subject_tag(".x.sig"), subject_tag("a"), std::string("v1.sig")}) {
    EXPECT_FALSE(is_referrers_tag(tag) || is_cosign_signature_tag(tag)) << tag;
  }
}

TEST(Settings, AnExceptionConcernsOnlyItsOwnRule) {
  const auto rule = [](const char* repositories, const char* immutable, const char* except) {
    Rule made;
    made.repositories.push_back(*oci::Glob::compile(repositories));
    made.immutable_tags.push_back(*maintenance::TagPattern::compile(immutable));
    made.mutable_tags.push_back(*maintenance::TagPattern::compile(except));
    return made;
  };
  Settings settings;
  settings.rules = {rule("**", "^v", "-dev$"), rule("prod/**", ".", "^latest$")};
  const auto is_immutable = [&settings](const char* repository, const std::string& tag) {
    return settings.is_immutable(*oci::RepositoryName::parse(repository), *oci::Tag::parse(tag), oci::Digest());
  };
  EXPECT_TRUE(is_immutable("test/app", "v1"));
  EXPECT_FALSE(is_immutable("test/app", "v1-dev"));
  EXPECT_FALSE(is_immutable("test/app", "stable"));
  EXPECT_TRUE(is_immutable("prod/app", "v1-dev"));
  EXPECT_FALSE(is_immutable("prod/app", "latest"));
  EXPECT_FALSE(is_immutable("prod/app", subject_tag(".sig")));
}

}  // namespace
}  // namespace hansa::policy::policy_test
