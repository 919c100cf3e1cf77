// Trivy builds the commands of the trivy program and explains their failures. It does no I/O and is immutable.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/process.h"
#include "base/result.h"
#include "extensions/scan/settings/settings.h"

namespace hansa::scan {

// The paths in the directory of a scan.
inline constexpr std::string_view trivy_cache = "cache";
inline constexpr std::string_view trivy_report_file = "report.json";

// One scan. The directory has the databases below trivy_cache, and the ignore list if there is one.
struct TrivyRun {
  std::string directory;
  std::string gateway;  // "127.0.0.1:PORT"
  std::string image;    // The reference at the gateway.
  std::string token;
};

// Returns a VEX document in which each image has the name that trivy sees (gateway.h). Fails with ErrorCode::invalid if
// it is not OpenVEX or CSAF, or names an image without its digest, because all repositories share the result of a scan.
Result<std::string> prepare_vex(std::string_view document);

class Trivy {
 public:
  // `program` is an absolute path. `ignore_list` is the content of TrivySettings::ignore_file, and `vex` has the
  // results of prepare_vex().
  Trivy(std::string program, TrivySettings settings, std::string ignore_list, std::vector<std::string> vex = {});

  // Changes with every setting that can change the findings.
  const std::string& fingerprint() const { return fingerprint_; }
  // The files that the directory of a scan must have, by name.
  const std::map<std::string, std::string>& files() const { return files_; }

  // The command prints a JSON report. With `packages`, the report lists all packages, as an SBOM needs.
  io::Command scan_command(const TrivyRun& run, bool packages) const;
  // The command prints the SBOM of trivy_report_file.
  io::Command sbom_command(const TrivyRun& run, SbomFormat format) const;
  // Returns the output of a command that succeeded. Otherwise fails with one short line for the image's readers, which
  // has no secret, no path of this machine and no control character. Passes ErrorCode::cancelled on.
  Result<std::string> output_of(Result<io::Exit> exit, const TrivyRun& run) const;

 private:
  io::Command command(const TrivyRun& run) const;

  const std::string program_;
  const TrivySettings settings_;
  std::map<std::string, std::string> files_;
  std::vector<std::string> file_arguments_;
  std::string fingerprint_;
};

}  // namespace hansa::scan
