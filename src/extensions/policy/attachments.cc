#include "extensions/policy/attachments.h"

#include <algorithm>

#include "base/oci/attachment.h"
#include "registry/maintenance/retention/retention.h"

namespace hansa::policy {
namespace {

bool is_attachment_type(std::string_view type) {
  constexpr std::string_view prefixes[] = {
      "application/vnd.dev.cosign.simplesigning.",
      "application/vnd.dev.sigstore.bundle",
      "application/vnd.dsse.envelope.",
      "application/vnd.in-toto",
      "application/jose+json",
      "application/cose",
      "application/spdx",
      "text/spdx",
      "application/vnd.cyclonedx",
      "application/vnd.syft",
      "application/sarif+json",
  };
  return std::ranges::any_of(prefixes, [type](std::string_view prefix) { return type.starts_with(prefix); });
}

}  // namespace

bool is_referrers_tag(std::string_view tag) {
  return !tag.contains('.') && oci::subject_in_tag(tag);
}

bool is_cosign_signature_tag(std::string_view tag) {
  constexpr std::string_view suffix = ".sig";
  return tag.ends_with(suffix) && is_referrers_tag(tag.substr(0, tag.size() - suffix.size()));
}

bool has_only_attachment_layers(const std::vector<catalog::ReferenceItem>& references) {
  const auto is_config = [](const catalog::ReferenceItem& item) { return item.kind == catalog::ReferenceKind::config; };
  const auto fits = [&](const catalog::ReferenceItem& item) {
    return is_config(item) || is_attachment_type(item.descriptor.media_type);
  };
  return std::ranges::all_of(references, fits) && !std::ranges::all_of(references, is_config);
}

bool has_image_config(const std::vector<catalog::ReferenceItem>& references) {
  // Docker also accepts the last three, which early registries wrote by mistake.
  constexpr std::string_view types[] = {oci::media_type::image_config, "application/vnd.docker.container.image.v1+json",
                                        "application/octet-stream", "application/json", "text/html"};
  return std::ranges::any_of(references, [&types](const catalog::ReferenceItem& item) {
    const std::string_view type = item.descriptor.media_type;
    return item.kind == catalog::ReferenceKind::config && std::ranges::count(types, type) > 0;
  });
}

}  // namespace hansa::policy
