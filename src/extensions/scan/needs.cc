#include "extensions/scan/needs.h"

#include <utility>

#include "catalog/internal_repository.h"
#include "catalog/records/key_names.h"
#include "extensions/scan/results/status.h"
#include "extensions/scan/sbom.h"

namespace hansa::scan {
namespace {

constexpr std::string_view manifest_key_prefix = catalog::key_name::manifest;
constexpr std::size_t targets_per_page = 256;

}  // namespace

std::string claim_name(const oci::Digest& manifest) {
  return "scan/" + manifest.text();
}

std::optional<ImageToScan> target_of_key(std::string_view key) {
  const catalog::KeyParts parts = catalog::split_key(key);
  if (parts.kind != catalog::KeyKind::manifest || catalog::is_internal(parts.repository)) return std::nullopt;
  auto repository = oci::RepositoryName::parse(parts.repository);
  const auto digest = oci::Digest::parse(parts.rest);
  if (!repository || !digest) return std::nullopt;
  return ImageToScan{*std::move(repository), *digest};
}

Result<TargetPage> list_targets(catalog::Snapshot& view, std::string_view after) {
  HANSA_TRY(const auto records, view.range(manifest_key_prefix, after, targets_per_page));
  TargetPage page;
  for (const meta::KeyValue& record : records) {
    if (auto target = target_of_key(record.key)) page.targets.push_back(*std::move(target));
  }
  if (records.size() == targets_per_page) page.next = records.back().key;
  return page;
}

Result<std::optional<Basis>> read_basis(catalog::Snapshot& view, const Rules& rules) {
  HANSA_TRY(const Databases databases, read_databases(view));
  if (!databases.vulnerabilities) return std::optional<Basis>();
  HANSA_TRY(const auto published, view.get(keys::options));
  HANSA_TRY(const meta::Revision retry, view.mod_of(keys::retry));
  return std::optional(Basis{.databases = databases.fingerprint(),
                             .options = rules.options,
                             .options_prevail = published && published->value == rules.options,
                             .retry = retry});
}

Result<std::optional<std::int64_t>> scan_due(catalog::Snapshot& view, const ImageToScan& target, const Basis& basis,
                                             const Rules& rules) {
  const std::optional<std::int64_t> never;
  HANSA_TRY(const auto result, read_result(view, target.digest));
  const auto due = next_scan(result, basis, rules.max_attempts);
  if (!due) {
    if (!rules.sbom || result.record.failure) return never;
    HANSA_TRY(const bool present, has_sbom(view, target, *rules.sbom));
    if (present) return never;
  }
  const auto manifest = view.manifest_record(target.repository, target.digest);
  // One record that this version cannot decode must not stop all other scans.
  if (!manifest && (manifest.error().code == ErrorCode::corrupt || manifest.error().code == ErrorCode::unsupported)) {
    return never;
  }
  if (!manifest) return manifest.error();
  if (!*manifest) return never;
  const catalog::ManifestRecord& record = (*manifest)->record;
  if (record.kind != oci::ManifestKind::image || why_not_scannable(record.references)) return never;
  return std::optional(due.value_or(0));
}

Result<catalog::Plan> plan_publish_options(const catalog::Planning& planning, const std::string& options) {
  HANSA_TRY(const auto published, planning.view.get(keys::options));
  if (published && published->value == options) return catalog::Plan{};
  const std::string key(keys::options);
  meta::Commit commit{.operation = planning.operation,
                      .compares = {{key, published ? published->mod : 0}},
                      .puts = {{key, options}},
                      .deletes = {}};
  return catalog::Plan{.commit = std::move(commit), .supply = std::nullopt, .repeatable = true};
}

}  // namespace hansa::scan
