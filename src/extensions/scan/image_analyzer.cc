#include "extensions/scan/image_analyzer.h"

#include <fmt/core.h>

#include <utility>

#include "base/io/wait.h"
#include "extensions/scan/results/report_reader.h"
#include "extensions/scan/results/status.h"

#include "base/strings.h"

namespace hansa::scan {
namespace {

Result<Analysis> analysis_of(const std::string& output) {
  HANSA_TRY(const Report report, parse_trivy_report(output));
  Analysis analysis;
  analysis.report = encode_report(report);
  if (analysis.report.size() > max_report_bytes) {
    return make_error(ErrorCode::too_large, fmt::format("the report is larger than {} bytes", max_report_bytes));
  }
  analysis.report_digest = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(analysis.report));
  analysis.counts = count_findings(report);
  analysis.warning = report.warning;
  return analysis;
}

}  // namespace

ImageAnalyzer::ImageAnalyzer(const Ports& ports, Workspace& workspace, Gateway& gateway, Addresses addresses)
    : ports_(ports), workspace_(workspace), gateway_(gateway), addresses_(std::move(addresses)) {}

// The errors of storage name repositories and paths, which a reader of the image may not be allowed to see.
Error ImageAnalyzer::hide_detail(const ImageToScan& target, const Error& error, std::string reason) const {
  if (error.code == ErrorCode::cancelled) return error;
  ports_.log.warn("failed to prepare a scan", {{"digest", target.digest.text()}, {"error", error.message}});
  return make_error(ErrorCode::unavailable, std::move(reason));
}

io::Task<Result<GrantedImage>> ImageAnalyzer::load_image(const ImageToScan& target) {
  HANSA_CO_TRY(const auto state, ports_.catalog.read(&catalog::Snapshot::manifest, target.repository, target.digest));
  if (!state) co_return make_error(ErrorCode::not_found, Subject::manifest, "the image has been deleted");
  HANSA_CO_TRY(std::string body,
               co_await read_whole_blob(ports_.plane, target.repository, target.digest, oci::max_manifest_size));
  auto parse = [&] { return oci::parse_manifest(state->media_type, as_bytes(body)); };
  HANSA_CO_TRY(auto manifest, co_await io::blocking(io::Pool::maintenance, std::move(parse)));
  co_return GrantedImage{target.repository, std::move(body), std::move(manifest)};
}

io::Task<Result<Analysis>> ImageAnalyzer::analyze(const Request& request) {
  const Trivy& trivy = *request.trivy;
  auto image = co_await load_image(request.target);
  if (!image) co_return hide_detail(request.target, image.error(), "the manifest could not be read");
  if (auto why = why_not_scannable(catalog::references_of(image->manifest))) {
    co_return make_error(ErrorCode::unsupported, *std::move(why));
  }
  for (const auto& [name, content] : trivy.files()) {
    const auto written = co_await workspace_.write_file(request.directory + "/" + name, content);
    if (!written) co_return hide_detail(request.target, written.error(), "the scanner could not write to its disk");
  }
  const std::string media_type = image->manifest.media_type;
  // Trivy accepts only SHA-256 in a reference.
  const auto digest = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(image->body));
  const Gateway::Pass pass(gateway_, *std::move(image));
  const TrivyRun run{.directory = request.directory,
                     .gateway = addresses_.gateway,
                     .image = addresses_.gateway + "/" + std::string(gateway_repository) + "@" + digest.text(),
                     .token = pass.token()};
  auto exit = co_await ports_.process.run(trivy.scan_command(run, request.sbom.has_value()));
  HANSA_CO_TRY(const std::string output, trivy.output_of(std::move(exit), run));
  auto parse = [&output] { return analysis_of(output); };
  HANSA_CO_TRY(Analysis analysis, co_await io::blocking(io::Pool::maintenance, std::move(parse)));
  analysis.media_type = media_type;
  if (!request.sbom) co_return analysis;
  auto sbom = co_await make_sbom(request, run, output);
  if (!sbom && sbom.error().code == ErrorCode::cancelled) co_return std::move(sbom).error();
  if (sbom) {
    analysis.sbom = *std::move(sbom);
  } else {
    ++ports_.statistics.sbom_failures;
    ports_.log.warn("failed to make an SBOM",
                    {{"digest", request.target.digest.text()}, {"error", sbom.error().message}});
  }
  co_return analysis;
}

io::Task<Result<std::string>> ImageAnalyzer::make_sbom(const Request& request, const TrivyRun& run,
                                                       const std::string& report) {
  const std::string name =
      addresses_.registry + "/" + request.target.repository.text() + run.image.substr(run.image.find('@'));
  auto rename = [&] { return strings::replace_all(report, run.image, name); };
  const std::string renamed = co_await io::blocking(io::Pool::maintenance, std::move(rename));
  HANSA_CO_RETURN_IF_ERROR(
      co_await workspace_.write_file(run.directory + "/" + std::string(trivy_report_file), renamed));
  auto exit = co_await ports_.process.run(request.trivy->sbom_command(run, *request.sbom));
  co_return request.trivy->output_of(std::move(exit), run);
}

}  // namespace hansa::scan
