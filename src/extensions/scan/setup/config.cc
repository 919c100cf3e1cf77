#include "extensions/scan/setup/config.h"

#include <algorithm>
#include <string>
#include <utility>

#include "host/config/section.h"
#include "net/upstream/remote/remote_client.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key scan_keys[] = {
    {"extensions.search.cve", feature, built, "",
     "Scan images for vulnerabilities with trivy; off if this section is absent"},
    {"extensions.search.cve.updateInterval", duration, built, "2h",
     "Interval between checks for new databases; at least 2h"},
    {"extensions.search.cve.concurrency", integer, built, "1", "Scans that each node runs at a time"},
    {"extensions.search.cve.maxAttempts", integer, built, "4",
     "Attempts to scan an image before it waits for a new database or for hansa scan retry"},
    {"extensions.search.cve.trivy", object, built, "", "Settings of trivy"},
    {"extensions.search.cve.trivy.path", text, built, "trivy",
     "The trivy program; a name without a slash is looked up in PATH"},
    {"extensions.search.cve.trivy.timeout", duration, built, "15m", "Time after which a scan fails"},
    {"extensions.search.cve.trivy.dbRepository", text, built, "ghcr.io/aquasecurity/trivy-db",
     "Source of the vulnerability database; local:NAME is a repository of this registry"},
    {"extensions.search.cve.trivy.javaDBRepository", text, built, "ghcr.io/aquasecurity/trivy-java-db",
     "Source of the Java database, in the same form"},
    {"extensions.search.cve.trivy.credentialsFile", text, built, "",
     "Logins for these sources, in the format of extensions.sync.credentialsFile"},
    {"extensions.search.cve.trivy.allowedHosts", texts, built, "",
     "Servers that these sources may name, as in extensions.sync.registries[].allowedHosts"},
    {"extensions.search.cve.trivy.certDir", text, built, "",
     "Certificates for these sources, as in extensions.sync.registries[].certDir"},
    {"extensions.search.cve.trivy.vulnSeveritySources", texts, built, "",
     "Sources of severity ratings in order of preference; trivy chooses if it is empty"},
    {"extensions.search.cve.trivy.ignoreFile", text, built, "",
     "File with the findings to ignore, as text or (*.yaml) as YAML; a reload reads it again"},
    {"extensions.search.cve.trivy.vexFiles", texts, built, "",
     "OpenVEX or CSAF documents whose statements remove findings; a reload reads them again"},
    {"extensions.search.cve.trivy.detectionPriority", text, built, "precise", "precise or comprehensive"},
    {"extensions.search.cve.trivy.scanRemovedPkgs", boolean, built, "false",
     "Also scan packages that the image has removed, where trivy can find them"},
    {"extensions.search.cve.trivy.includeDevDeps", boolean, accepted, "false",
     "No effect; trivy has no such option for images"},
    {"extensions.search.cve.trivy.sbom", object, built, "", "Software bills of materials"},
    {"extensions.search.cve.trivy.sbom.enable", boolean, built, "false",
     "Attach an SBOM to each scanned image as a referrer"},
    {"extensions.search.cve.trivy.sbom.format", text, built, "spdx-json", "spdx-json or cyclonedx"},
};
// clang-format on
}  // namespace rows

namespace {

constexpr std::string_view scan_section = "extensions.search.cve";

// Returns true for `other`. As in zot, case is ignored, and an unknown value counts as `usual`.
bool read_choice(const Section& section, std::string_view key, const std::string& usual, const std::string& other) {
  std::string value = lower(section.text_or_default(key));
  if (value != usual && value != other) section.warn(key, "must be " + usual + " or " + other + "; using " + usual);
  return value == other;
}

scan::DatabaseSource read_database_source(const Section& trivy, std::string_view key, std::string_view default_tag) {
  auto source = scan::parse_database_source(trivy.text_or_default(key), default_tag);
  if (source && !source->is_local()) {
    if (auto name = upstream::remote::name_of(source->urls.front()); !name) source = std::move(name).error();
  }
  if (source) return *std::move(source);
  trivy.error(key, "must have the form HOST/NAME[:TAG] or local:NAME[:TAG]: " + source.error().message);
  return {};
}

scan::TrivySettings read_trivy(const Section& trivy) {
  scan::TrivySettings out;
  out.path = trivy.text_or_default("path");
  out.timeout = trivy.timeout("timeout");
  out.severity_sources = trivy.texts("vulnSeveritySources");
  out.ignore_file = trivy.text("ignoreFile");
  out.vex_files = trivy.texts("vexFiles");
  out.comprehensive = read_choice(trivy, "detectionPriority", "precise", "comprehensive");
  out.removed_packages = trivy.flag("scanRemovedPkgs");
  if (const Section sbom = trivy.object("sbom"); sbom.flag("enable")) {
    const bool cyclonedx = read_choice(sbom, "format", "spdx-json", "cyclonedx");
    out.sbom = cyclonedx ? scan::SbomFormat::cyclonedx : scan::SbomFormat::spdx_json;
  }
  return out;
}

std::optional<scan::Settings> read_scan(const Section& in) {
  if (!in.enabled("extensions.search") || !in.has(scan_section)) return std::nullopt;
  const Section cve = in.object(scan_section);
  const Section trivy = cve.object("trivy");
  scan::Settings out;
  const io::Duration interval = cve.timeout("updateInterval");
  if (interval < scan::min_update_interval) {
    cve.warn("updateInterval", "is raised to " + format_duration(scan::min_update_interval));
  }
  out.update_interval = std::max(interval, scan::min_update_interval);
  out.database = read_database_source(trivy, "dbRepository", "2");
  out.java_database = read_database_source(trivy, "javaDBRepository", "1");
  out.credentials_file = trivy.text("credentialsFile");
  out.cert_dir = trivy.text("certDir");
  out.allowed_hosts = trivy.allowed_hosts();
  out.concurrency = static_cast<std::size_t>(cve.count("concurrency", 1));
  out.max_attempts = static_cast<std::uint32_t>(cve.count("maxAttempts", 1));
  out.trivy = read_trivy(trivy);
  return out;
}

void read_scan_feature(const Section& file, Config& out) {
  out.extensions.set(read_scan(file));
}

void check_scan_feature(const ValidFile& file) {
  const auto& scans = file.config.extensions.get<Scans>();
  if (!scans || !scans->database.is_local() || !scans->java_database.is_local()) return;
  const Section trivy = file.given.object("extensions.search.cve.trivy");
  trivy.warn_unused({"credentialsFile", "certDir"}, "because dbRepository and javaDBRepository are local; remove it");
}

}  // namespace

constinit const Feature scan_feature{rows::scan_keys, read_scan_feature, check_scan_feature};

}  // namespace hansa::config
