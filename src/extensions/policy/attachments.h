// Recognises attachments, which are the signatures, attestations and bills of materials of an image.
//
// Thread safety: the functions are pure.
#pragma once

#include <string_view>
#include <vector>

#include "catalog/records/records.h"

namespace hansa::policy {

bool is_cosign_signature_tag(std::string_view tag);  // sha256-HEX.sig
bool is_referrers_tag(std::string_view tag);         // sha256-HEX (spec.md, "Referrers Tag Schema")

// Returns true if there are layers and each has the media type of an attachment. A subject or an artifact type proves
// nothing, because a runtime ignores both.
bool has_only_attachment_layers(const std::vector<catalog::ReferenceItem>& references);

// Returns true if a runtime may take the config for that of a container image.
bool has_image_config(const std::vector<catalog::ReferenceItem>& references);

}  // namespace hansa::policy
