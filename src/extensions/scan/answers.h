// The answers about vulnerability scans. See base/answer.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct ScanDatabase {
  std::string source = {};
  std::optional<std::string> digest = {};
  std::optional<std::string> updated_at = {};
  std::optional<std::string> checked_at = {};
  std::string error = {};
  std::uint64_t failures = 0;
};
void for_fields(Is<ScanDatabase> auto& self, auto field) {
  field("source", self.source);
  field("digest", self.digest);
  field("updatedAt", self.updated_at);
  field("checkedAt", self.checked_at, {.format = FieldFormat::time});
  field("error", self.error);
  field("failures", self.failures);
}

struct ScanCounts {
  std::uint64_t scanned = 0;
  std::uint64_t outdated = 0;
  std::uint64_t pending = 0;
  std::uint64_t failed = 0;
  std::uint64_t not_scanned = 0;
};
void for_fields(Is<ScanCounts> auto& self, auto field) {
  field("scanned", self.scanned);
  field("outdated", self.outdated);
  field("pending", self.pending);
  field("failed", self.failed);
  field("not_scanned", self.not_scanned);
}

struct ScanFailure {
  std::string repository = {};
  std::string digest = {};
  std::string reason = {};
  std::uint64_t attempts = 0;
  std::optional<std::string> failed_at = {};
};
void for_fields(Is<ScanFailure> auto& self, auto field) {
  field("repository", self.repository);
  field("digest", self.digest);
  field("reason", self.reason);
  field("attempts", self.attempts);
  field("failedAt", self.failed_at, {.format = FieldFormat::time});
}

struct ScanStatus {
  static constexpr const char* about = "The databases, the number of images in each state, and up to 100 failures.";
  std::optional<std::string> trivy = {};
  std::uint64_t running = 0;
  std::map<std::string, ScanDatabase> databases = {};
  ScanCounts images = {};
  std::vector<ScanFailure> failures = {};
};
void for_fields(Is<ScanStatus> auto& self, auto field) {
  field("trivy", self.trivy, {"The program of this node."});
  field("running", self.running, {"The scans that this node is running."});
  field("databases", self.databases, {"Has `vulnerabilities` and `java`."});
  field("images", self.images);
  field("failures", self.failures);
}

struct ScannedManifest {
  std::string digest = {};
  std::optional<std::string> scanned_at = {};
  std::string database_updated_at = {};
};
void for_fields(Is<ScannedManifest> auto& self, auto field) {
  field("digest", self.digest);
  field("scannedAt", self.scanned_at, {.format = FieldFormat::time});
  field("databaseUpdatedAt", self.database_updated_at, {.format = FieldFormat::time});
}

struct VulnerablePackage {
  std::string name = {};
  std::string path = {};
  std::string installed = {};
  std::string fixed = {};
};
void for_fields(Is<VulnerablePackage> auto& self, auto field) {
  field("name", self.name);
  field("path", self.path);
  field("installed", self.installed);
  field("fixed", self.fixed);
}

struct ScanFinding {
  std::string id = {};
  std::string severity = {};
  std::string title = {};
  std::string description = {};
  std::string reference = {};
  std::vector<VulnerablePackage> packages = {};
};
void for_fields(Is<ScanFinding> auto& self, auto field) {
  field("id", self.id);
  field("severity", self.severity);
  field("title", self.title);
  field("description", self.description);
  field("reference", self.reference);
  field("packages", self.packages);
}

struct ScanResult {
  static constexpr const char* about = "The state of the scan and its findings.";
  std::string digest = {};
  std::string state = {};
  std::string reason = {};
  std::string warning = {};
  bool outdated = false;
  std::vector<ScannedManifest> manifests = {};
  std::optional<std::vector<ScanFinding>> findings = {};
};
void for_fields(Is<ScanResult> auto& self, auto field) {
  field("digest", self.digest);
  field("state", self.state, {.choices = "not_scanned pending failed not_scannable scanned"});
  field("reason", self.reason);
  field("warning", self.warning, {"Why the findings may be incomplete."});
  field("outdated", self.outdated, {"The result comes from an earlier database."});
  field("manifests", self.manifests, {"The platforms that have a result."});
  field("findings", self.findings, {"Null unless the state is `scanned`."});
}

}  // namespace hansa::answers
