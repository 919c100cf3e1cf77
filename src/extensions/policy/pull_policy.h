// PullPolicy refuses to send a manifest that lacks a trusted signature or has too severe a vulnerability (ADR 41). It
// decides from this node's view, after the barrier of the pull.
//
// Thread safety: as for registry::PullHook. The referenced objects must outlive it.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "extensions/policy/current_settings.h"
#include "extensions/scan/results/report_reader.h"
#include "extensions/trust/verifier.h"
#include "registry/hooks.h"
#include "registry/manifest_loader.h"

namespace hansa::policy {

// The numbers of refused pulls since the process started.
struct RefusedPulls {
  std::atomic<std::uint64_t> signature = 0;
  std::atomic<std::uint64_t> vulnerabilities = 0;
  std::atomic<std::uint64_t> unscanned = 0;
};

class PullPolicy final : public registry::PullHook {
 public:
  struct Dependencies {
    const CurrentSettings& settings;
    catalog::Catalog& catalog;
    registry::BlobPlane& plane;
    trust::Verifier* verifier = nullptr;  // May be null only while no rule requires a signature.
  };
  explicit PullPolicy(Dependencies deps) : deps_(deps), loader_(deps.plane, /*cache_bytes=*/0), reports_(deps.plane) {}

  bool applies_to(const oci::RepositoryName& repository) const override;
  // Fails with a registry::policy_refusal(), or with ErrorCode::unavailable if the facts cannot be read now.
  io::Task<Result<void>> check(registry::ManifestRead read) override;
  const RefusedPulls& refused() const { return refused_; }

 private:
  struct Pulled;
  io::Task<Result<Pulled>> examine(const registry::ManifestRead& read);
  io::Task<Result<void>> require_signature(const Pulled& pulled, const std::vector<std::string>& keys);
  io::Task<Result<void>> limit_vulnerabilities(const Pulled& pulled, const VulnerabilityLimit& limit);

  const Dependencies deps_;
  registry::ManifestLoader loader_;
  scan::ReportReader reports_;
  RefusedPulls refused_;
};

}  // namespace hansa::policy
