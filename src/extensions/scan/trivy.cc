#include "extensions/scan/trivy.h"

#include <fmt/core.h>

#include <chrono>
#include <cstddef>
#include <utility>
#include <vector>

#include "base/json.h"
#include "base/oci/digest.h"
#include "base/strings.h"
#include "extensions/scan/gateway.h"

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

Result<std::string> prepare_vex(std::string_view document) {
  constexpr std::string_view scheme = "\"pkg:oci/";
  const Json json = parse_json(document);
  if (!json_member(json, "statements").is_array() && !json_member(json, "product_tree").is_object()) {
    return make_error(ErrorCode::invalid, "it is not a JSON document of OpenVEX or CSAF");
  }
  std::string text = format_json(json);
  for (std::size_t at = text.find(scheme); at != std::string::npos; at = text.find(scheme, at + 1)) {
    const std::size_t begin = at + scheme.size();
    const std::string product = text.substr(begin, text.find('"', begin) - begin);
    const std::string_view name = std::string_view(product).substr(0, product.find('?'));
    if (!name.contains('@')) {
      return make_error(ErrorCode::invalid, "the product pkg:oci/" + product +
                                                " has no digest; add one, or name the package as the product");
    }
    text.replace(begin, product.size(), std::string(gateway_repository).append(name.substr(name.find('@'))));
  }
  return text;
}

Trivy::Trivy(std::string program, TrivySettings settings, std::string ignore_list, std::vector<std::string> vex)
    : program_(std::move(program)), settings_(std::move(settings)) {
  const auto add_file = [this](const char* option, const std::string& name, std::string content) {
    files_.emplace(name, std::move(content));
    file_arguments_.push_back(option + name);
  };
  if (const std::string& file = settings_.ignore_file; !file.empty()) {
    // Trivy chooses the format of the list by the extension.
    add_file("--ignorefile=", file.ends_with(".yaml") || file.ends_with(".yml") ? "ignore.yaml" : "ignore.txt",
             std::move(ignore_list));
  }
  for (std::size_t i = 0; i < vex.size(); ++i) add_file("--vex=", fmt::format("vex-{}.json", i), std::move(vex[i]));
  std::string all;
  for (const std::string& argument : finding_arguments(settings_)) all += argument + "\n";
  for (const auto& [name, content] : files_) all += name + "\n" + content + "\n";
  fingerprint_ = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(all)).hex().substr(0, fingerprint_digits);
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
  words.insert(words.end(), file_arguments_.begin(), file_arguments_.end());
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
