#include "extensions/trust/attachments.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "base/json.h"
#include "base/oci/attachment.h"
#include "extensions/trust/cosign.h"
#include "extensions/trust/notation.h"

namespace hansa::trust {
namespace {

// In the order of Format.
const std::vector<std::string>& signature_artifact_types() {
  static const std::vector<std::string> types(oci::signature_types.begin(), oci::signature_types.end());
  return types;
}

// The annotation is not signed, so it only saves the reading of attestations. read_bundle() decides.
std::optional<Format> format_of(const catalog::ReferrerState& referrer) {
  if (referrer.manifest.kind != oci::ManifestKind::image) return std::nullopt;
  const auto& types = signature_artifact_types();
  const auto format = static_cast<Format>(std::ranges::find(types, referrer.artifact_type) - types.begin());
  const auto predicate = referrer.annotations.find("dev.sigstore.bundle.predicateType");
  if (format == Format::bundle && predicate != referrer.annotations.end() && predicate->second != cosign_predicate) {
    return std::nullopt;
  }
  return format;
}

Result<std::optional<Attachment>> tagged_attachment(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                                    const oci::Digest& digest) {
  const auto tag = oci::attachment_tag(digest, oci::signature_suffix);
  if (!tag) return std::optional<Attachment>();
  HANSA_TRY(const auto found, view.tag(repository, *tag));
  if (!found || found->manifest.kind != oci::ManifestKind::image) return std::optional<Attachment>();
  return std::optional(Attachment{Format::simple_signing, found->manifest.digest, found->manifest.size});
}

template <class Claim>
Evidence evidence_of(Tool tool, Result<Claim> claim) {
  if (!claim) return {.tool = tool, .claim = std::move(claim).error()};
  return {.tool = tool, .claim = *std::move(claim)};
}

}  // namespace

Tool tool_of(Format format) {
  return format == Format::notation ? Tool::notation : Tool::cosign;
}

Result<Attachments> find_attachments(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                     const oci::Digest& digest) {
  Attachments found;
  HANSA_TRY(const auto subject, view.manifest(repository, digest));
  if (!subject) return found;
  found.subject = {.media_type = subject->media_type, .digest = digest, .size = subject->size};
  HANSA_TRY(const auto tagged, tagged_attachment(view, repository, digest));
  if (tagged) found.list.push_back(*tagged);

  HANSA_TRY(auto page, view.list_referrers(repository, digest, signature_artifact_types(), std::nullopt,
                                           max_listed_referrers, max_listed_annotation_bytes));
  found.truncated = page.more;
  std::ranges::sort(page.referrers, std::greater(), [](const catalog::ReferrerState& referrer) {
    return std::tie(referrer.manifest.create, referrer.manifest.digest);
  });
  for (const catalog::ReferrerState& referrer : page.referrers) {
    const auto format = format_of(referrer);
    if (!format || (tagged && tagged->digest == referrer.manifest.digest)) continue;
    found.list.push_back({*format, referrer.manifest.digest, referrer.manifest.size});
  }
  return found;
}

Result<SignatureLayers> read_layers(Format format, std::string_view manifest) {
  const Json json = parse_json(manifest);
  const Json& layers = json_member(json, "layers");
  if (!layers.is_array() || layers.empty()) return invalid_signature("its manifest has no layer");
  if (format != Format::simple_signing && layers.size() > 1)
    return invalid_signature("its manifest has several layers");
  SignatureLayers found{.list = {}, .truncated = layers.size() > max_signatures_per_manifest};
  for (auto layer = layers.rbegin(); layer != layers.rend() && found.list.size() < max_signatures_per_manifest;
       ++layer) {
    const auto digest = oci::Digest::parse(json_text(*layer, "digest"));
    const Json& annotations = json_member(*layer, "annotations");
    found.list.push_back(
        {.digest = digest ? std::optional(*digest) : std::nullopt,
         .media_type = json_text(*layer, "mediaType"),
         .annotations = {.signature = json_text(annotations, "dev.cosignproject.cosign/signature"),
                         .certificates = json_text(annotations, "dev.sigstore.cosign/certificate") + "\n" +
                                         json_text(annotations, "dev.sigstore.cosign/chain"),
                         .log_entry = json_text(annotations, "dev.sigstore.cosign/bundle"),
                         .timestamp = json_text(annotations, "dev.sigstore.cosign/rfc3161timestamp")}});
  }
  return found;
}

Evidence read_evidence(Format format, const SignatureLayer& layer, std::string_view content,
                       const oci::Descriptor& subject) {
  if (format == Format::notation) return evidence_of(Tool::notation, read_notation(layer.media_type, content, subject));
  if (format == Format::bundle) return evidence_of(Tool::cosign, read_bundle(content, subject.digest));
  return evidence_of(Tool::cosign, read_simple_signing(content, layer.annotations, subject.digest));
}

}  // namespace hansa::trust
