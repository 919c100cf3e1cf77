// The settings of the vulnerability scanner. The comments name the keys of `extensions.search.cve`.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "base/oci/name.h"
#include "base/result.h"

namespace hansa::scan {

inline constexpr io::Duration min_update_interval = std::chrono::hours(2);

// Where one of trivy's databases is published.
struct DatabaseSource {
  std::string text;               // As configured.
  std::vector<std::string> urls;  // Of the registry, in order of preference. Empty for this registry.
  oci::RepositoryName repository;
  oci::Reference reference;
  bool is_local() const { return urls.empty(); }
  bool operator==(const DatabaseSource&) const = default;
};

// Parses "[http://|https://][HOST/]NAME[:TAG|@DIGEST]", or "local:NAME[:TAG|@DIGEST]" for this registry. As in trivy,
// the default host is Docker Hub, and a loopback address may also use plain HTTP. Fails with ErrorCode::invalid.
Result<DatabaseSource> parse_database_source(std::string_view text, std::string_view default_tag);

enum class SbomFormat : std::uint8_t { spdx_json, cyclonedx };

struct TrivySettings {
  std::string path = "trivy";
  io::Duration timeout = std::chrono::minutes(15);  // Of one scan.
  std::vector<std::string> severity_sources;        // vulnSeveritySources. Empty selects trivy's default.
  std::string ignore_file;
  std::vector<std::string> vex_files;
  bool comprehensive = false;     // detectionPriority
  bool removed_packages = false;  // scanRemovedPkgs
  std::optional<SbomFormat> sbom;
  bool operator==(const TrivySettings&) const = default;
};

struct Settings {
  io::Duration update_interval = min_update_interval;
  DatabaseSource database;  // trivy.dbRepository
  DatabaseSource java_database;
  std::string credentials_file;  // These two are for the registries of the databases, as in upstream::Settings.
  std::string cert_dir;
  std::vector<std::string> allowed_hosts;  // See cloud::OutgoingPolicy.
  std::size_t concurrency = 1;             // Scans that one node runs at a time.
  std::uint32_t max_attempts = 4;
  TrivySettings trivy;
  bool operator==(const Settings&) const = default;
};

}  // namespace hansa::scan
