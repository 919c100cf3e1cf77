// Adds a tag to an image, or promotes the image to another repository with its platforms and attachments.
//
// Thread safety: see Agent.
#pragma once

#include <optional>

#include "base/json.h"
#include "extensions/images/agent.h"
#include "extensions/images/answers.h"

namespace hansa::images {

struct CopyRequest {
  oci::RepositoryName source;
  oci::Reference reference;
  oci::RepositoryName target;  // May be the source.
  std::optional<oci::Tag> tag = {};
  bool replace = false;  // The tag, or cosign's tag of a bill of materials, may lose another manifest.
  bool skip_refused = false;
  bool dry_run = false;
};
// requests::ImageCopy has the other fields.
void for_fields(Is<CopyRequest> auto& self, auto field) {
  field("repository", self.source);
  field.sparse("tag", self.tag, {"Required within one repository."});
  field.sparse("replace", self.replace,
               {"Without it, a tag of another image gets 409 with this field, except in a dry run."});
  field.sparse("skipRefused", self.skip_refused, {"Omit the attachments that a policy or lint refuses."});
  field.sparse("dryRun", self.dry_run);
}

// Asks the rules before it writes, and sets the tag last. Fails like a pull, a push or
// registry::Hooks::before_tagging(), and with exists if it needs `replace`. It can be repeated after any error.
io::Task<Result<answers::ImageCopy>> copy_image(const Agent& agent, const CopyRequest& request);

}  // namespace hansa::images
