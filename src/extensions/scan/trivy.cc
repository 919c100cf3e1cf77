#include "extensions/scan/trivy.h"

#include <fmt/core.h>

#include <chrono>
#include <cstddef>
#include <utility>
#include <vector>

#include "base/oci/digest.h"

#include "base/strings.h"

namespace hansa::scan {
namespace {

constexpr std::size_t max_trivy_output = 256 * MiB;
constexpr std::uint64_t max_trivy_file = 4 * GiB;  // Trivy copies large files of an image to its temporary directory.
constexpr std::size_t max_reason_bytes = 500;
constexpr std::size_t fingerprint_digits = 16;

std::string seconds_text(io::Duration duration) {
  return fmt::format("{}s", std::chrono::ceil<std::chrono::seconds>(duration).count());
}

// Returns the arguments that can change the findings, except the ignore list.
std::vector<std::string> finding_arguments(const TrivySettings& settings) {
  std::vector<std::string> arguments;
  for (const std::string& source : settings.severity_sources) arguments.push_back("--vuln-severity-source=" + source);
  if (settings.comprehensive) arguments.emplace_back("--detection-priority=comprehensive");
  if (settings.removed_packages) arguments.emplace_back("--removed-pkgs");
  return arguments;
}

// Trivy's messages quote names from the image, so only printable ASCII is kept.
std::string condense_diagnostics(std::string_view diagnostics, const TrivyRun& run) {
  constexpr std::string_view fatal = "Fatal error";
  if (const std::size_t at = diagnostics.find(fatal); at != diagnostics.npos) {
    diagnostics.remove_prefix(at + fatal.size());
  }
  std::string line;
  for (const char c : strings::replace_all(strings::replace_all(diagnostics, run.token, "TOKEN"), run.directory, ".")) {
    const bool visible = c > ' ' && c <= '~';
    if (visible || (!line.empty() && line.back() != ' ')) line += visible ? c : ' ';
  }
  if (line.ends_with(' ')) line.pop_back();
  // Each layer of trivy adds its context in front, so the cause is at the end.
  if (line.size() > max_reason_bytes) {
    line.replace(max_reason_bytes / 4, line.size() - max_reason_bytes, " ... ");
  }
  return line;
}

}  // namespace

Trivy::Trivy(std::string program, TrivySettings settings, std::string ignore_list)
    : program_(std::move(program)), settings_(std::move(settings)), ignore_list_(std::move(ignore_list)) {
  std::string all;
  for (const std::string& argument : finding_arguments(settings_)) all += argument + "\n";
  all += ignore_file() + "\n" + ignore_list_;
  fingerprint_ = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(all)).hex().substr(0, fingerprint_digits);
}

// Trivy chooses the format of the list by the extension.
std::string Trivy::ignore_file() const {
  const std::string& file = settings_.ignore_file;
  if (file.empty()) return {};
  return file.ends_with(".yaml") || file.ends_with(".yml") ? "ignore.yaml" : "ignore.txt";
}

io::Command Trivy::command(const TrivyRun& run) const {
  // A descriptor in a manifest can name any URL for its blob. The gateway refuses to be a proxy, and trivy uses no
  // proxy for loopback addresses, so it reaches no other machine.
  const std::string proxy = "http://" + run.gateway;
  return {.program = program_,
          .arguments = {"--quiet", "--cache-dir=" + std::string(trivy_cache)},
          .environment = {"HOME=" + run.directory, "TMPDIR=" + run.directory, "HTTP_PROXY=" + proxy,
                          "HTTPS_PROXY=" + proxy},
          .directory = run.directory,
          .timeout = settings_.timeout,
          .max_output_bytes = max_trivy_output,
          .max_file_bytes = max_trivy_file};
}

io::Command Trivy::scan_command(const TrivyRun& run, bool packages) const {
  io::Command scan = command(run);
  std::vector<std::string>& words = scan.arguments;
  words.insert(words.begin(), "image");
  // A cache on disk would share the analysis of a layer between images by a diff id that an image can forge.
  words.insert(words.end(), {"--scanners=vuln", "--format=json", "--image-src=remote", "--cache-backend=memory",
                             "--skip-db-update", "--skip-java-db-update", "--offline-scan", "--skip-version-check",
                             "--disable-telemetry", packages ? "--list-all-pkgs=true" : "--list-all-pkgs=false"});
  words.push_back("--timeout=" + seconds_text(2 * settings_.timeout));  // Its default of 5 minutes must not come first.
  for (std::string& argument : finding_arguments(settings_)) words.push_back(std::move(argument));
  if (!ignore_file().empty()) words.push_back("--ignorefile=" + ignore_file());
  words.push_back(run.image);
  scan.environment.push_back("TRIVY_REGISTRY_TOKEN=" + run.token);
  return scan;
}

io::Command Trivy::sbom_command(const TrivyRun& run, SbomFormat format) const {
  io::Command convert = command(run);
  convert.arguments.insert(convert.arguments.begin(), "convert");
  convert.arguments.emplace_back(format == SbomFormat::cyclonedx ? "--format=cyclonedx" : "--format=spdx-json");
  convert.arguments.emplace_back(trivy_report_file);
  return convert;
}

Result<std::string> Trivy::output_of(Result<io::Exit> exit, const TrivyRun& run) const {
  if (exit && exit->succeeded()) return std::move(exit->output);
  if (exit) {
    const std::string how = exit->signal != 0 ? fmt::format("was killed by signal {}", exit->signal)
                                              : fmt::format("failed with status {}", exit->status);
    const std::string detail = condense_diagnostics(exit->diagnostics, run);
    return make_error(ErrorCode::io, "trivy " + how + (detail.empty() ? "" : ": " + detail));
  }
  const ErrorCode code = exit.error().code;
  if (code == ErrorCode::timeout) {
    return make_error(code, "trivy did not finish within " + seconds_text(settings_.timeout) + " (trivy.timeout)");
  }
  return make_error(code, "failed to run trivy: " + strings::replace_all(exit.error().message, program_, "trivy"));
}

}  // namespace hansa::scan
