#include "extensions/scan/setup/config.h"

#include <algorithm>
#include <string>
#include <utility>

#include "net/upstream/remote/remote_client.h"

namespace hansa::config {
namespace {

// Returns true if the key is `other`. As in zot, case is ignored, and an unknown value counts as the default.
bool chooses(const Setting& key, const std::string& other) {
  const std::string value = lower(text_or_default(key));
  const std::string usual = key.fallback();
  if (value != usual && value != other) key.warn("must be " + usual + " or " + other + "; using " + usual);
  return value == other;
}

scan::SbomFormat to_sbom_format(const Setting& key) {
  return chooses(key, "cyclonedx") ? scan::SbomFormat::cyclonedx : scan::SbomFormat::spdx_json;
}

scan::DatabaseSource to_database_source(const Setting& key, std::string_view default_tag) {
  auto source = scan::parse_database_source(text_or_default(key), default_tag);
  if (source && !source->is_local()) {
    if (auto name = upstream::remote::name_of(source->urls.front()); !name) source = std::move(name).error();
  }
  if (source) return *std::move(source);
  key.error("must have the form HOST/NAME[:TAG] or local:NAME[:TAG]: " + source.error().message);
  return {};
}

void read_database_sources(const Keys& in, scan::Settings& out) {
  in.bind(out.database, "dbRepository", "ghcr.io/aquasecurity/trivy-db",
          "Source of the vulnerability database; local:NAME is a repository of this registry",
          [](const Setting& key) { return to_database_source(key, "2"); });
  in.bind(out.java_database, "javaDBRepository", "ghcr.io/aquasecurity/trivy-java-db",
          "Source of the Java database, in the same form",
          [](const Setting& key) { return to_database_source(key, "1"); });
  const bool local = out.database.is_local() && out.java_database.is_local();
  constexpr std::string_view reason = "because dbRepository and javaDBRepository are local; remove it";
  in.bind(out.credentials_file, "credentialsFile", "",
          "Logins for these sources, in the format of extensions.sync.credentialsFile")
      .unused_if(local, reason);
  in.bind(out.cert_dir, "certDir", "", "Certificates for these sources, as in extensions.sync.registries[].certDir")
      .unused_if(local, reason);
  in.bind(out.allowed_hosts, "allowedHosts", "",
          "Servers that these sources may name, as in extensions.sync.registries[].allowedHosts", to_allowed_hosts,
          Type::texts);
}

void read_trivy(const Keys& in, scan::TrivySettings& out) {
  in.bind(out.path, "path", "trivy", "The trivy program; a name without a slash is looked up in PATH", text_or_default);
  in.bind_timeout(out.timeout, "timeout", "15m", "Time after which a scan fails");
  in.bind(out.severity_sources, "vulnSeveritySources", "",
          "Sources of severity ratings in order of preference; trivy chooses if it is empty");
  in.bind(out.ignore_file, "ignoreFile", "",
          "File with the findings to ignore, as text or (*.yaml) as YAML; a reload reads it again");
  in.bind(out.vex_files, "vexFiles", "",
          "OpenVEX or CSAF documents whose statements remove findings; a reload reads them again");
  in.bind(out.comprehensive, "detectionPriority", "precise", "precise or comprehensive",
          [](const Setting& key) { return chooses(key, "comprehensive"); });
  in.bind(out.removed_packages, "scanRemovedPkgs", "false",
          "Also scan packages that the image has removed, where trivy can find them");
  in.accept(Type::boolean, "includeDevDeps", "false", "No effect; trivy has no such option for images");
  in.section("sbom", "Software bills of materials")
      .enabled("false", "Attach an SBOM to each scanned image as a referrer")
      .bind(out.sbom, "format", "spdx-json", "spdx-json or cyclonedx", to_sbom_format);
}

void read_scan_feature(const Keys& file, Config& config) {
  const Keys parent = file.at("extensions.search");
  const Keys in = parent.when(parent.turned_on())
                      .feature("cve", "Scan images for vulnerabilities with trivy; off if this section is absent");
  scan::Settings out;
  in.bind_timeout(out.update_interval, "updateInterval", "2h", "Interval between checks for new databases; at least 2h")
      .warn_if(out.update_interval < scan::min_update_interval,
               "is raised to " + format_duration(scan::min_update_interval));
  out.update_interval = std::max(out.update_interval, scan::min_update_interval);
  in.bind(out.concurrency, "concurrency", "1", "Scans that each node runs at a time", {.min = 1});
  in.bind(out.max_attempts, "maxAttempts", "4",
          "Attempts to scan an image before it waits for a new database or for hansa scan retry", {.min = 1});
  const Keys trivy = in.section("trivy", "Settings of trivy");
  read_database_sources(trivy, out);
  read_trivy(trivy, out.trivy);
  config.extensions.set(in.if_active(out));
}

}  // namespace

constinit const Feature scan_feature{read_scan_feature};

}  // namespace hansa::config
