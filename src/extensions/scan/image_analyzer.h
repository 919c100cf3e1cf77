// ImageAnalyzer runs trivy on one image and returns the findings. It changes no record.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "extensions/scan/gateway.h"
#include "extensions/scan/trivy.h"
#include "extensions/scan/workspace.h"

namespace hansa::scan {

struct Analysis {
  std::string report;  // The stored form.
  oci::Digest report_digest;
  Counts counts;
  std::string warning;              // See Report::warning.
  std::string media_type;           // Of the manifest.
  std::optional<std::string> sbom;  // Unset if none was wanted, or if it could not be made.
};

class ImageAnalyzer {
 public:
  struct Addresses {
    std::string gateway;   // "127.0.0.1:PORT"
    std::string registry;  // The host by which an SBOM names this registry.
  };
  ImageAnalyzer(const Ports& ports, Workspace& workspace, Gateway& gateway, Addresses addresses);

  struct Request {
    ImageToScan target;
    std::shared_ptr<const Trivy> trivy;
    std::string directory;  // From Workspace::prepare().
    std::optional<SbomFormat> sbom;
  };
  // Fails with ErrorCode::unsupported if the manifest is not a container image. The message of any error except
  // ErrorCode::cancelled suits Failure::reason.
  io::Task<Result<Analysis>> analyze(const Request& request);

 private:
  io::Task<Result<GrantedImage>> load_image(const ImageToScan& target);
  io::Task<Result<std::string>> make_sbom(const Request& request, const TrivyRun& run, const std::string& report);
  Error hide_detail(const ImageToScan& target, const Error& error, std::string reason) const;

  const Ports& ports_;
  Workspace& workspace_;
  Gateway& gateway_;
  const Addresses addresses_;
};

}  // namespace hansa::scan
