// The requests about images. See base/request.h.
#pragma once

#include <optional>
#include <string>

#include "base/answer.h"
#include "base/oci/name.h"
#include "base/oci/short_digest.h"
#include "base/request.h"
#include "extensions/images/copy.h"

namespace hansa::requests {

struct TagDescriptions {
  oci::RepositoryName repository = {};
  std::optional<oci::Digest> digest = {};
  std::string names = {};
  bool check_pulls = false;
};
void for_fields(Is<TagDescriptions> auto& self, auto field) {
  field("repository", self.repository);
  field.sparse("digest", self.digest);
  field.sparse("names", self.names, {"Separated by commas. Ignored with `digest`."});
  field.sparse("checkPulls", self.check_pulls,
               {"Asks the pull rules about each tag. That counts as no pull and waits for no scan."});
}

// The handler makes `reference` and `target` from these members.
struct ImageCopy : images::CopyRequest {
  std::string short_reference = {};
  std::optional<oci::RepositoryName> to_repository = {};
};
void for_fields(Is<ImageCopy> auto& self, auto field) {
  for_fields(as_base<images::CopyRequest>(self), field);
  field("reference", self.short_reference, {"A tag or a digest."});
  field.sparse("toRepository", self.to_repository, {"By default the same."});
}

struct PushOrderReview {
  oci::RepositoryName repository = {};
  std::string confirm = {};
};
void for_fields(Is<PushOrderReview> auto& self, auto field) {
  field("repository", self.repository);
  field.sparse("confirm", self.confirm,
               {"The `code` of a preview. It gets 409 if the preview has changed.", FieldFormat::line});
}

struct ContentDeletion {
  std::optional<oci::RepositoryName> repository = {};
  std::optional<oci::RepositoryName> name_space = {};
  std::optional<oci::ShortDigest> digest = {};
  std::optional<oci::Tag> tag = {};
  std::optional<bool> untagged = {};
  bool dry_run = false;
  std::string last = {};
};
void for_fields(Is<ContentDeletion> auto& self, auto field) {
  field.sparse("repository", self.repository, {"Without `digest` and `tag`, all of it is deleted."});
  field.sparse("namespace", self.name_space, {"Instead of a repository. For administrators, before deleteNamespace."});
  field.sparse("digest", self.digest, {"Its first 12 digits suffice. An ambiguous one gets 400."});
  field.sparse("tag", self.tag, {"Instead of a digest. An image with a second tag gets 409."});
  field.sparse("untagged", self.untagged, {"An image with a tag gets 409."});
  field.sparse("dryRun", self.dry_run);
  field.sparse("last", self.last, {.format = FieldFormat::line});
}

}  // namespace hansa::requests
