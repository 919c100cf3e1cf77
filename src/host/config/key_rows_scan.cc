#include "host/config/key_rows.h"

namespace hansa::config::rows {

// clang-format off: one row per key
const std::array<Key, 20> scan_rows =
  {{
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
    {"extensions.search.cve.trivy.detectionPriority", text, built, "precise", "precise or comprehensive"},
    {"extensions.search.cve.trivy.scanRemovedPkgs", boolean, built, "false",
     "Also scan packages that the image has removed, where trivy can find them"},
    {"extensions.search.cve.trivy.includeDevDeps", boolean, accepted, "false",
     "No effect; trivy has no such option for images"},
    {"extensions.search.cve.trivy.sbom", object, built, "", "Software bills of materials"},
    {"extensions.search.cve.trivy.sbom.enable", boolean, built, "false",
     "Attach an SBOM to each scanned image as a referrer"},
    {"extensions.search.cve.trivy.sbom.format", text, built, "spdx-json", "spdx-json or cyclonedx"},
}};
// clang-format on

}  // namespace hansa::config::rows
