#include "extensions/scan/scan_runner.h"

#include <utility>

#include "catalog/internal_repository.h"
#include "catalog/jobs/task_leader.h"
#include "extensions/scan/sbom.h"

namespace hansa::scan {
namespace {

events::ScanSummary event_summary(const Counts& counts) {
  return {.count = counts.total(),
          .fixable = counts.total_fixable(),
          .unknown = counts.of(Severity::unknown),
          .low = counts.of(Severity::low),
          .medium = counts.of(Severity::medium),
          .high = counts.of(Severity::high),
          .critical = counts.of(Severity::critical),
          .max_severity = std::string(counts.highest() ? to_string(*counts.highest()) : "NONE")};
}

// Replaces the result record and ends the claim. Returns the report that the record named.
Result<std::optional<Content>> draft_outcome(const catalog::Planning& planning, const catalog::TaskLeadership& claim,
                                             const oci::Digest& manifest, const catalog::Stored<ResultRecord>& before,
                                             const ResultRecord& after, meta::Commit& commit) {
  HANSA_RETURN_IF_ERROR(compare_leadership(planning, claim, commit));
  commit.deletes.push_back(claim.key);
  catalog::replace_record(commit, keys::result(manifest), before.mod, after);
  return before.record.summary.transform([](const Summary& summary) { return summary.report; });
}

}  // namespace

io::Task<Result<RunOutcome>> ScanRunner::run(ImageToScan target, std::shared_ptr<const Trivy> trivy, Rules rules) {
  Job job{.request = {std::move(target), std::move(trivy), {}, {}}, .rules = std::move(rules), .databases = {}};
  HANSA_CO_TRY(job.databases, ports_.catalog.read(read_databases));
  // This comes before the claim, so that a node with a full disk keeps no manifest from the others.
  HANSA_CO_TRY(job.request.directory, co_await workspace_.prepare(job.databases));
  const auto outcome = co_await claim_and_scan(job);
  co_await workspace_.remove(job.request.directory);
  co_return outcome;
}

Result<bool> ScanRunner::confirm(Job& job) {
  const ImageToScan& target = job.request.target;
  return ports_.catalog.read([&](catalog::Snapshot& view) -> Result<bool> {
    HANSA_TRY(const auto basis, read_basis(view, job.rules));
    if (!basis || basis->databases != job.databases.fingerprint()) return false;
    job.basis = *basis;
    job.request.sbom = job.rules.sbom;
    if (job.rules.sbom) {
      HANSA_TRY(const bool present, has_sbom(view, target, *job.rules.sbom));
      if (present) job.request.sbom.reset();
    }
    HANSA_TRY(const auto due, scan_due(view, target, job.basis, job.rules));
    return due && *due <= ports_.now_ms();
  });
}

io::Task<Result<RunOutcome>> ScanRunner::claim_and_scan(Job& job) {
  const ImageToScan& target = job.request.target;
  HANSA_CO_RETURN_IF_ERROR(co_await jobs::wait_if_slow(ports_.catalog));
  HANSA_CO_TRY(bool due, confirm(job));
  if (!due) co_return RunOutcome::unfinished;
  jobs::TaskLeader leader(ports_.catalog, claim_name(target.digest));
  HANSA_CO_TRY(const auto claim, co_await leader.hold());
  if (!claim) co_return RunOutcome::unfinished;
  job.claim = *claim;
  // Another node may have finished this scan just before the claim.
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.barrier());
  HANSA_CO_TRY(due, confirm(job));
  if (!due) co_return RunOutcome::unfinished;

  const io::MonotonicTime began = ports_.clock.monotonic();
  auto analysis = co_await analyzer_.analyze(job.request);
  const auto took = io::milliseconds_in(ports_.clock.monotonic() - began);
  ports_.statistics.scan_ms += static_cast<std::uint64_t>(took);
  Result<void> done = analysis ? Result<void>{} : analysis.error();
  if (analysis) done = co_await store_result(job, *std::move(analysis));
  if (done) {
    ++ports_.statistics.scanned;
    ports_.log.info(
        "scanned an image",
        {{"repository", target.repository.text()}, {"digest", target.digest.text()}, {"duration_ms", took}});
    co_return RunOutcome::finished;
  }
  if (done.error().code == ErrorCode::cancelled) co_return done.error();
  ports_.log.warn(
      "failed to scan an image",
      {{"repository", target.repository.text()}, {"digest", target.digest.text()}, {"error", done.error().message}});
  ++ports_.statistics.failed;
  const Error visible = analysis ? make_error(ErrorCode::unavailable, "the result could not be stored") : done.error();
  HANSA_CO_RETURN_IF_ERROR(co_await store_failure(job, visible));
  co_return RunOutcome::unfinished;
}

io::Task<Result<void>> ScanRunner::store_result(const Job& job, Analysis analysis) {
  const ImageToScan& target = job.request.target;
  if (analysis.sbom) {
    const auto attached = co_await attach_sbom(ports_, target, *job.request.sbom, *std::move(analysis.sbom));
    if (!attached && attached.error().code == ErrorCode::cancelled) co_return attached;
    if (!attached) {
      ++ports_.statistics.sbom_failures;
      ports_.log.warn("failed to store an SBOM",
                      {{"digest", target.digest.text()}, {"error", attached.error().message}});
    }
  }
  HANSA_CO_RETURN_IF_ERROR(
      co_await ensure_blob(ports_, catalog::internal_repository(), analysis.report_digest, analysis.report));
  KeptContent kept = keep_for(keys::result(target.digest), analysis.report_digest, analysis.report.size());
  const ResultRecord after{.summary = Summary{.counts = analysis.counts,
                                              .report = kept.content,
                                              .databases = job.basis.databases,
                                              .database_version = job.databases.vulnerabilities->updated_at,
                                              .options = job.basis.options,
                                              .scanned_ms = ports_.now_ms(),
                                              .warning = analysis.warning},
                           .failure = std::nullopt};
  RecordChange change = [&](const catalog::Planning& planning, meta::Commit& commit) -> Result<std::optional<Content>> {
    HANSA_TRY(const auto before, read_result(planning.view, target.digest));
    const std::string digest = target.digest.text();
    ports_.events.add_scan(commit, {target.repository.text(), digest, digest, analysis.media_type},
                           event_summary(analysis.counts));
    return draft_outcome(planning, job.claim, target.digest, before, after, commit);
  };
  co_return co_await commit_with_content(ports_, std::move(kept), std::move(change));
}

io::Task<Result<void>> ScanRunner::store_failure(const Job& job, Error error) {
  const oci::Digest& manifest = job.request.target.digest;
  RecordChange change = [&](const catalog::Planning& planning, meta::Commit& commit) -> Result<std::optional<Content>> {
    HANSA_TRY(const auto before, read_result(planning.view, manifest));
    ResultRecord after = before.record;
    after.failure = Failure{.reason = error.message,
                            .databases = job.basis.databases,
                            .options = job.basis.options,
                            .attempts = count_failure(before, job.basis),
                            .failed_ms = ports_.now_ms(),
                            .not_scannable = error.code == ErrorCode::unsupported};
    return draft_outcome(planning, job.claim, manifest, before, after, commit);
  };
  co_return co_await commit_record(ports_, std::move(change));
}

}  // namespace hansa::scan
