// Trivy builds the commands of the trivy program and explains their failures. It does no I/O and is immutable.
#pragma once

#include <string>
#include <string_view>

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

class Trivy {
 public:
  // `program` is an absolute path. `ignore_list` is the content of TrivySettings::ignore_file.
  Trivy(std::string program, TrivySettings settings, std::string ignore_list);

  // Changes with every setting that can change the findings.
  const std::string& fingerprint() const { return fingerprint_; }
  const std::string& ignore_list() const { return ignore_list_; }
  // Returns the name under which the directory of a scan must have ignore_list(), or empty text if it need not.
  std::string ignore_file() const;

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
  const std::string ignore_list_;
  std::string fingerprint_;
};

}  // namespace hansa::scan
