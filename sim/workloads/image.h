// Generates small random images for the workloads.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/digest.h"
#include "base/oci/manifest.h"
#include "sim/ports/random.h"

namespace hansa::sim {

struct Image {
  oci::Digest digest;
  std::string body;
  std::map<oci::Digest, std::string> blobs;  // All reachable content, including an index's children.
  oci::Digest config;                        // Not set for an index.
  std::vector<oci::Digest> children;         // Set only for an index.
  bool may_be_sparse = false;                // True if some of the children may be absent.
  std::string_view type = oci::media_type::image_manifest;
  std::optional<oci::Digest> subject = {};  // Set only for an attachment.
};

oci::Digest sha256(const std::string& content);
std::string descriptor(std::string_view type, const std::string& content);

// Returns an image with a random config, which makes it unique. Its layers come from a small set, so that they are
// shared, deleted and pushed again.
Image draw_image(SimRandom& random);

// Returns an image with two small layers that no other image has.
Image draw_unique_image(SimRandom& random);

// Returns an image with two layers that no other image has, and that are large enough for a redirect from a full link.
Image draw_large_image(SimRandom& random);

// Returns a referrer of `subject`, such as a signature. Attachments with the same subject and layer are identical.
Image draw_attachment(SimRandom& random, const Image& subject);

// Returns an index of the two images.
Image make_index(const Image& one, const Image& other);

}  // namespace hansa::sim
