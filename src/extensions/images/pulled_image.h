// Pulls the manifests of an image with those of its platforms and attachments. A mirror fetches what it lacks.
//
// Thread safety: see Agent.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "extensions/images/agent.h"

namespace hansa::images {

inline constexpr std::size_t max_copied_manifest_bytes = 16 * MiB;  // Of all manifests of one image together.

struct Part {
  oci::Digest digest;
  std::shared_ptr<const std::string> body;
  std::shared_ptr<const oci::Manifest> manifest;
  bool is_attachment = false;
  std::optional<oci::Tag> tag = {};
  std::optional<oci::Digest> replaces = {};  // The value of `tag` in the target repository.
};

// The attachments that a copy leaves out, because a rule of the source or of the target refuses them.
struct SkippedAttachments {
  bool are_allowed = false;
  std::map<oci::Digest, std::string> types = {};  // The artifact type of each.

  // Skips the attachment if `error` is a rule's refusal and that is allowed. Otherwise fails, and names the attachment.
  Result<void> add(const oci::Digest& digest, const std::string& type, Error error);
};

struct PulledImage {
  // In the order of their pushes. A manifest appears once for each of its attachment tags.
  std::vector<Part> parts;
  std::size_t missing = 0;  // The children that the repository lacks (ADR 15).
};

// Fails like oci::parse_manifest().
io::Task<Result<Part>> make_part(oci::Digest digest, std::string media_type, std::string body);
// Fails like registry::Registry::get_manifest().
io::Task<Result<Part>> pull_part(const Agent& agent, const oci::RepositoryName& name, oci::Reference reference);
// Also fails beyond the limit above or those of oci::ImageWalk, and with unavailable if the attachments are uncertain.
io::Task<Result<PulledImage>> pull_image(const Agent& agent, const oci::RepositoryName& name, const Part& root,
                                         SkippedAttachments& skipped);

}  // namespace hansa::images
