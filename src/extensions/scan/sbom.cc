#include "extensions/scan/sbom.h"

#include <nlohmann/json.hpp>
#include <string_view>
#include <utility>

#include "base/io/wait.h"
#include "catalog/plan/plan_mirror.h"
#include "catalog/query/repository_kind.h"
#include "extensions/scan/content.h"

namespace hansa::scan {
namespace {

constexpr std::string_view empty_config = "{}";

std::string sbom_media_type(SbomFormat format) {
  return format == SbomFormat::cyclonedx ? "application/vnd.cyclonedx+json" : "application/spdx+json";
}

nlohmann::json descriptor_json(std::string_view media_type, const oci::Digest& digest, std::uint64_t size) {
  return {{"mediaType", media_type}, {"digest", digest.text()}, {"size", size}};
}

Result<catalog::ManifestRecord> read_subject(catalog::Snapshot& view, const ImageToScan& image) {
  HANSA_TRY(auto stored, view.manifest_record(image.repository, image.digest));
  if (!stored) return make_error(ErrorCode::not_found, Subject::manifest, "the image has been deleted");
  return std::move(stored->record);
}

// A cache takes no pushes, so the SBOM of a cached image is stored like its other parts, and is evicted with them.
Result<catalog::Plan> plan_sbom(const catalog::Planning& planning, const ImageToScan& image, catalog::ManifestPut put) {
  HANSA_TRY(const auto subject, read_subject(planning.view, image));
  HANSA_TRY(const catalog::NameState state, catalog::name_state(planning.view, image.repository));
  if (state.kind != catalog::RepositoryKind::cache) return catalog::plan_put_manifest(planning, put);
  const catalog::KindClaim source{*state.kind, subject.upstream.empty() ? state.upstream : subject.upstream};
  const catalog::MirrorChange change{.repository = image.repository, .digest = put.digest, .source = source};
  put.user = "(scanner)";  // A mirror that follows deletions must not expect its upstream to list it.
  return catalog::plan_mirror_manifest(planning, change, std::move(put));
}

}  // namespace

Result<bool> has_sbom(catalog::Snapshot& view, const ImageToScan& image, SbomFormat format) {
  HANSA_TRY(const auto page,
            view.list_referrers(image.repository, image.digest, {sbom_media_type(format)}, std::nullopt, 1, 1));
  return !page.referrers.empty();
}

io::Task<Result<void>> attach_sbom(const Ports& ports, ImageToScan image, SbomFormat format, std::string document) {
  HANSA_CO_TRY(const auto subject, ports.catalog.read(read_subject, image));
  auto hash = [&document] { return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(document)); };
  const oci::Digest layer = co_await io::blocking(io::Pool::disk, std::move(hash));
  const auto config = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(empty_config));
  HANSA_CO_RETURN_IF_ERROR(co_await ensure_blob(ports, image.repository, layer, document));
  HANSA_CO_RETURN_IF_ERROR(co_await ensure_blob(ports, image.repository, config, empty_config));
  const std::string type = sbom_media_type(format);
  const nlohmann::json manifest = {{"schemaVersion", 2},
                                   {"mediaType", oci::media_type::image_manifest},
                                   {"artifactType", type},
                                   {"config", descriptor_json(oci::media_type::empty, config, empty_config.size())},
                                   {"layers", nlohmann::json::array({descriptor_json(type, layer, document.size())})},
                                   {"subject", descriptor_json(subject.media_type, image.digest, subject.size)}};
  ManifestPlanner plan = [&image](const catalog::Planning& planning, catalog::ManifestPut put) {
    return plan_sbom(planning, image, std::move(put));
  };
  co_return co_await commit_manifest(ports, image.repository, manifest.dump(), std::move(plan));
}

}  // namespace hansa::scan
