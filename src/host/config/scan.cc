#include "host/config/scan.h"

#include <algorithm>
#include <cctype>
#include <string>
#include <utility>

#include "host/config/allowed_hosts.h"
#include "host/config/section.h"
#include "net/upstream/remote/remote_client.h"

namespace hansa::config {
namespace {

constexpr std::string_view scan_section = "extensions.search.cve";

// As in zot, an empty value selects the default.
std::string text_or(const Section& section, std::string_view key, std::string_view fallback) {
  std::string text = section.text(key);
  return text.empty() ? std::string(fallback) : text;
}

// Returns true for `other`. As in zot, case is ignored, and an unknown value counts as `usual`.
bool read_choice(const Section& section, std::string_view key, const std::string& usual, const std::string& other) {
  std::string value = text_or(section, key, usual);
  std::ranges::transform(value, value.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  if (value != usual && value != other) section.warn(key, "must be " + usual + " or " + other + "; using " + usual);
  return value == other;
}

scan::DatabaseSource read_database_source(const Section& trivy, std::string_view key, std::string_view fallback,
                                          std::string_view default_tag) {
  auto source = scan::parse_database_source(text_or(trivy, key, fallback), default_tag);
  if (source && !source->is_local()) {
    if (auto name = upstream::remote::name_of(source->urls.front()); !name) source = std::move(name).error();
  }
  if (source) return *std::move(source);
  trivy.error(key, "must have the form HOST/NAME[:TAG] or local:NAME[:TAG]: " + source.error().message);
  return {};
}

scan::TrivySettings read_trivy(const Section& trivy) {
  scan::TrivySettings out;
  out.path = text_or(trivy, "path", out.path);
  out.timeout = trivy.timeout("timeout", out.timeout);
  out.severity_sources = trivy.texts("vulnSeveritySources");
  out.ignore_file = trivy.text("ignoreFile");
  out.comprehensive = read_choice(trivy, "detectionPriority", "precise", "comprehensive");
  out.removed_packages = trivy.flag("scanRemovedPkgs").value_or(false);
  if (const Section sbom = trivy.object("sbom"); sbom.flag("enable").value_or(false)) {
    const bool cyclonedx = read_choice(sbom, "format", "spdx-json", "cyclonedx");
    out.sbom = cyclonedx ? scan::SbomFormat::cyclonedx : scan::SbomFormat::spdx_json;
  }
  return out;
}

}  // namespace

std::optional<scan::Settings> read_scan(const Reader& in, Problems& problems) {
  if (!in.has(scan_section)) return std::nullopt;
  const Section cve(in.find(scan_section), std::string(scan_section), problems);
  const Section trivy = cve.object("trivy");
  scan::Settings out;
  const io::Duration interval = cve.timeout("updateInterval", out.update_interval);
  if (interval < scan::min_update_interval) {
    cve.warn("updateInterval", "is raised to " + format_duration(scan::min_update_interval));
  }
  out.update_interval = std::max(interval, scan::min_update_interval);
  out.database = read_database_source(trivy, "dbRepository", "ghcr.io/aquasecurity/trivy-db", "2");
  out.java_database = read_database_source(trivy, "javaDBRepository", "ghcr.io/aquasecurity/trivy-java-db", "1");
  out.credentials_file = trivy.text("credentialsFile");
  out.cert_dir = trivy.text("certDir");
  out.allowed_hosts = read_allowed_hosts(trivy);
  if (const auto count = cve.count("concurrency", 1)) out.concurrency = static_cast<std::size_t>(*count);
  if (const auto count = cve.count("maxAttempts", 1)) out.max_attempts = static_cast<std::uint32_t>(*count);
  out.trivy = read_trivy(trivy);
  return out;
}

}  // namespace hansa::config
