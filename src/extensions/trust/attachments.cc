#include "extensions/trust/attachments.h"

#include <algorithm>
#include <utility>

#include "base/json.h"
#include "base/oci/attachment.h"
#include "extensions/trust/cosign.h"
#include "extensions/trust/notation.h"

namespace hansa::trust {
namespace {

// The annotation is not signed, so it only saves the reading of attestations. read_bundle() decides.
std::optional<Format> format_of(const catalog::ManifestRecord& referrer) {
  const auto& types = oci::signature_types;  // In the order of Format.
  const auto type = std::ranges::find(types, std::string_view(referrer.artifact_type));
  if (referrer.kind != oci::ManifestKind::image || type == types.end()) return std::nullopt;
  const auto format = static_cast<Format>(type - types.begin());
  const auto predicate = referrer.annotations.find("dev.sigstore.bundle.predicateType");
  if (format == Format::bundle && predicate != referrer.annotations.end() && predicate->second != cosign_predicate) {
    return std::nullopt;
  }
  return format;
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

Result<std::optional<Attachment>> tagged_attachment(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                                    const oci::Digest& digest) {
  const auto tag = oci::attachment_tag(digest, oci::signature_suffix);
  if (!tag) return std::optional<Attachment>();
  HANSA_TRY(const auto found, view.tag(repository, *tag));
  if (!found || found->manifest.kind != oci::ManifestKind::image) return std::optional<Attachment>();
  return std::optional(Attachment{Format::simple_signing, found->manifest.digest});
}

Result<std::optional<Attachment>> referrer_attachment(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                                      const oci::Digest& referrer) {
  HANSA_TRY(const auto stored, view.manifest_record(repository, referrer));
  const auto format = stored ? format_of(stored->record) : std::nullopt;
  return format ? std::optional(Attachment{*format, referrer}) : std::nullopt;
}

Result<Attachments> find_attachments(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                     const oci::Digest& digest) {
  Attachments found;
  HANSA_TRY(const auto subject, view.manifest(repository, digest));
  if (!subject) return found;
  found.subject = {.media_type = subject->media_type, .digest = digest, .size = subject->size};
  HANSA_TRY(const auto tagged, tagged_attachment(view, repository, digest));
  if (tagged) found.list.push_back(*tagged);

  HANSA_TRY(auto referrers,
            catalog::Reachability(view).referrers_of(repository, digest, std::nullopt, max_signatures + 1,
                                                     catalog::Reachability::Order::newest_first));
  found.truncated = referrers.size() > max_signatures;
  if (found.truncated) referrers.pop_back();
  for (const auto& referrer : referrers) {
    HANSA_TRY(const auto attachment, referrer_attachment(view, repository, referrer.digest));
    // Under cosign's tag it is read in another format, so the tag must not hide a signature of its own format.
    if (attachment && attachment != tagged) found.list.push_back(*attachment);
  }
  return found;
}

Result<SignatureLayers> read_layers(const Attachment& attachment, std::string_view manifest) {
  const Json json = parse_json(manifest);
  const Json& layers = json_member(json, "layers");
  if (!layers.is_array() || layers.empty()) return invalid_signature("its manifest has no layer");
  if (attachment.format != Format::simple_signing && layers.size() > 1)
    return invalid_signature("its manifest has several layers");
  const std::size_t first = attachment.slice ? *attachment.slice * signatures_per_slice
                                             : layers.size() - std::min(layers.size(), signatures_per_slice);
  const std::size_t end = std::min(first + signatures_per_slice, layers.size());
  SignatureLayers found{.list = {}, .truncated = attachment.slice ? end < layers.size() : first > 0};
  for (std::size_t i = end; i > first; --i) {
    const Json& layer = layers[i - 1];
    const auto digest = oci::Digest::parse(json_text(layer, "digest"));
    const Json& annotations = json_member(layer, "annotations");
    found.list.push_back(
        {.digest = digest ? std::optional(*digest) : std::nullopt,
         .media_type = json_text(layer, "mediaType"),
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
