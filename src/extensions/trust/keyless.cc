#include "extensions/trust/keyless.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/crypto/digest.h"
#include "base/io/every.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "base/strings.h"
#include "catalog/jobs/task_leader.h"
#include "catalog/records/key_names.h"
#include "extensions/trust/cosign.h"
#include "net/pki/files.h"

namespace hansa::trust {
namespace {

constexpr std::string_view result_prefix = catalog::key_name::trust_keyless;
constexpr io::Duration result_poll_interval = std::chrono::milliseconds(100);
constexpr std::size_t results_per_commit = 32;
constexpr std::size_t max_logged_bytes = 500;

// Returns nullopt for a rejection that has expired.
std::optional<bool> decode_result(std::string_view value, io::WallTime now) {
  const Json record = parse_json(value);
  if (json_flag(record, "accepted")) return true;
  const std::int64_t age_ms = io::unix_ms(now) - static_cast<std::int64_t>(json_number(record, "at"));
  return std::abs(age_ms) < io::milliseconds_in(rejection_lifetime) ? std::optional(false) : std::nullopt;
}

// cosign 4 knows only the thresholds, and cosign 3.0 only the switches that they replace.
enum class CosignOptions : std::uint8_t { thresholds, switches };

// The root says which services exist. Each that it lists must have vouched for the signature.
std::vector<std::string> cosign_arguments(const CertifiedSigner& signer, const std::string& root,
                                          const std::string& files, CosignOptions options) {
  const bool has_thresholds = options == CosignOptions::thresholds;
  const Json services = parse_json(root);
  std::vector<std::string> words = {signer.is_statement ? "verify-blob-attestation" : "verify-blob",
                                    "--bundle=" + files + ".bundle", "--trusted-root=" + files + ".root",
                                    "--certificate-identity=" + signer.name,
                                    "--certificate-oidc-issuer=" + signer.issuer};
  if (json_member(services, "ctlogs").empty()) words.emplace_back("--insecure-ignore-sct");
  const bool has_log = !json_member(services, "tlogs").empty();
  if (!has_log) words.emplace_back(has_thresholds ? "--rekor-threshold=0" : "--insecure-ignore-tlog");
  // Rekor 2 states no time, so such a signature is dated by a timestamp alone.
  const Json bundle = parse_json(signer.bundle);
  const Json& entries = json_member(json_member(bundle, "verificationMaterial"), "tlogEntries");
  const bool is_dated = entries.is_array() && !entries.empty() && entries.front().contains("inclusionPromise");
  if (!is_dated || !has_log) words.emplace_back(has_thresholds ? "--timestamp-threshold=1" : "--use-signed-timestamps");
  const std::size_t colon = signer.artifact.find(':');
  if (!signer.is_statement) {
    words.push_back(signer.artifact);
    return words;
  }
  words.insert(words.end(),
               {"--digestAlg=" + signer.artifact.substr(0, colon), "--digest=" + signer.artifact.substr(colon + 1),
                "--type=" + std::string(cosign_predicate)});
  return words;
}

// Returns the error with which cosign has ended, or nothing if it has crashed or was never loaded.
std::string_view cosign_complaint(const io::Exit& exit) {
  constexpr std::string_view mark = "Error: ";
  if (exit.status == 0) return {};
  for (const std::string_view line : strings::split(exit.diagnostics, '\n')) {
    if (line.starts_with(mark)) return line.substr(mark.size());
  }
  return {};
}

// cosign has the same exit status for a bad signature, an unknown option and a missing network. So only the errors
// that are known to be about the bundle are a verdict.
Result<bool> cosign_verdict(const io::Exit& exit) {
  if (exit.succeeded()) return true;
  constexpr auto rejections = std::to_array<std::string_view>({
      "failed to verify ",
      "--trusted-root only supported with",  // cosign 3 takes a malformed bundle for its older format.
      "proto:",                              // cosign 4 passes on the errors of sigstore-go's parser.
      "validation error",
      "invalid bundle",
      "error getting bundle version",
  });
  const std::string_view complaint = cosign_complaint(exit);
  if (std::ranges::any_of(rejections, [&](std::string_view start) { return complaint.starts_with(start); }))
    return false;
  if (exit.signal != 0)
    return make_error(ErrorCode::unavailable, fmt::format("cosign was killed by signal {}", exit.signal));
  const std::string_view detail = complaint.empty() ? strings::trim(exit.diagnostics) : complaint;
  return make_error(ErrorCode::unavailable, fmt::format("cosign ended with status {} and no verdict: {}", exit.status,
                                                        detail.substr(0, max_logged_bytes)));
}

catalog::Plan repeatable_plan_of(meta::Commit commit) {
  if (commit.compares.empty()) return {};
  return {.commit = std::move(commit), .supply = std::nullopt, .repeatable = true};
}

}  // namespace

Result<std::optional<bool>> KeylessVerifier::stored_result(const std::string& key) {
  HANSA_TRY(const auto stored, ports_.catalog.read(&catalog::Snapshot::get, key));
  return stored ? decode_result(stored->value, ports_.catalog.wall_time()) : std::nullopt;
}

io::Task<Result<bool>> KeylessVerifier::verify(const oci::Digest& manifest, const CertifiedSigner& signer,
                                               const std::string& root) {
  const std::string id = crypto::sha256_hex(crypto::sha256(signer.bundle) + crypto::sha256(root) + signer.artifact);
  const std::string key = fmt::format("{}{}/{}", result_prefix, manifest.text(), id);
  jobs::TaskLeader leader(ports_.catalog, "keyless/" + id);
  while (true) {
    HANSA_CO_TRY(const auto known, stored_result(key));
    if (known) co_return *known;
    if (ports_.program.empty()) {
      co_return make_error(ErrorCode::unsupported,
                           "this node lacks the program cosign; install it, or set extensions.trust.cosignPath");
    }
    // Without the metadata store each node verifies for itself.
    const auto claim = co_await io::with_deadline(std::chrono::seconds(1), leader.hold());
    if (claim && !*claim) {
      HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(result_poll_interval));
      continue;
    }
    HANSA_CO_TRY(const auto meanwhile, stored_result(key));
    if (meanwhile) co_return *meanwhile;
    HANSA_CO_TRY(const bool accepted, co_await run_cosign(manifest, signer, root));
    if (claim) {
      const io::OnFailure failure{ports_.log, LogLevel::warn, "failed to store the verdict of cosign"};
      failure.report(co_await store_result(key, accepted));
    }
    co_return accepted;
  }
}

io::Task<Result<bool>> KeylessVerifier::run_cosign(const oci::Digest& manifest, const CertifiedSigner& signer,
                                                   const std::string& root) {
  HANSA_CO_TRY(const auto permit, co_await processes_.take(cosign_timeout));
  const std::string files = fmt::format("{}/{}", ports_.directory, runs_++);
  auto write = [&]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(ports_.disk.make_directories(ports_.directory));
    HANSA_RETURN_IF_ERROR(pki::replace_file(ports_.disk, files + ".root", root, io::OpenMode::create));
    return pki::replace_file(ports_.disk, files + ".bundle", signer.bundle, io::OpenMode::create);
  };
  const auto written = co_await io::blocking(io::Pool::disk, std::move(write));
  // Nothing listens at the proxy, so a request fails at once and leaves this machine in no case.
  io::Command command{
      .program = ports_.program,
      .arguments = cosign_arguments(signer, root, files, CosignOptions::thresholds),
      .environment = {"HOME=" + ports_.directory, "HTTP_PROXY=http://127.0.0.1:1", "HTTPS_PROXY=http://127.0.0.1:1"},
      .directory = ports_.directory,
      .timeout = cosign_timeout,
      .max_file_bytes = MiB};
  Result<io::Exit> exit = io::Exit{};
  if (written) exit = co_await ports_.process.run(command);
  if (exit && cosign_complaint(*exit).starts_with("unknown flag")) {
    command.arguments = cosign_arguments(signer, root, files, CosignOptions::switches);
    exit = co_await ports_.process.run(std::move(command));
  }
  auto remove = [&] {
    for (const char* suffix : {".root", ".bundle"}) static_cast<void>(ports_.disk.remove(files + suffix).has_value());
  };
  co_await io::blocking(io::Pool::disk, std::move(remove));
  HANSA_CO_RETURN_IF_ERROR(written);
  if (!exit) co_return std::move(exit).error().with_context("failed to run cosign");
  HANSA_CO_TRY(const bool accepted, cosign_verdict(*exit));
  if (!accepted) {
    ports_.log.info("cosign has rejected a signature",
                    {{"digest", manifest.text()}, {"error", exit->diagnostics.substr(0, max_logged_bytes)}});
  }
  co_return accepted;
}

io::Task<Result<void>> KeylessVerifier::store_result(const std::string& key, bool accepted) {
  const catalog::Planner plan = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const meta::Revision mod, planning.view.mod_of(key));
    const Json record = {{"op", planning.operation}, {"accepted", accepted}, {"at", io::unix_ms(planning.wall)}};
    return repeatable_plan_of({.operation = planning.operation,
                               .compares = {{key, mod}},
                               .puts = {{key, format_json(record)}},
                               .deletes = {}});
  };
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.submit(plan));
  co_return {};
}

io::Task<Result<void>> KeylessVerifier::sweep() {
  catalog::RecordScan pages(result_prefix, results_per_commit);
  catalog::RecordScan attempt = pages;  // The planner may run several times for one page.
  const catalog::Planner plan = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    attempt = pages;
    HANSA_TRY(const auto page, attempt.next(planning.view));
    meta::Commit commit = catalog::empty_commit(planning);
    for (const meta::KeyValue& record : page) {
      const std::string_view rest = std::string_view(record.key).substr(result_prefix.size());
      const auto manifest = oci::Digest::parse(rest.substr(0, rest.find('/')));
      HANSA_TRY(const bool exists, manifest ? planning.view.is_visible(*manifest) : false);
      if (exists && decode_result(record.value, planning.wall)) continue;
      catalog::erase_record(commit, record.key, record.mod);
    }
    return repeatable_plan_of(std::move(commit));
  };
  for (; !pages.done(); pages = attempt) {
    HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.submit(plan, catalog::Weight::heavy));
  }
  co_return {};
}

}  // namespace hansa::trust
