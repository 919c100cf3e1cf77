#include "extensions/policy/pull_policy.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <tuple>
#include <utility>

#include "catalog/query/reachability.h"
#include "extensions/policy/attachments.h"
#include "extensions/scan/results/status.h"

namespace hansa::policy {
namespace {

constexpr std::size_t max_signed_candidates = 64;  // A manifest and the indexes above it.
constexpr std::size_t max_attachment_tags = 16;
constexpr std::size_t max_referrers_indexes = 100;  // Each new referrer leaves the previous index behind.
constexpr std::size_t max_named_vulnerabilities = 5;

template <class T>
bool is_among(const std::vector<T>& list, const T& value) {
  return std::ranges::find(list, value) != list.end();
}

bool is_exempt(const Rule& rule, const auth::Identity& caller) {
  const auto is_listed = [&rule](const std::string& group) { return is_among(rule.exempt_groups, group); };
  return !caller.anonymous() &&
         (is_among(rule.exempt_users, caller.user) || std::ranges::any_of(caller.groups, is_listed));
}

bool has_ordinary_tag(const std::vector<oci::Tag>& tags) {
  const auto is_ordinary = [](const oci::Tag& tag) { return !maintenance::subject_in_tag(tag.text()); };
  return tags.size() == max_attachment_tags || std::ranges::any_of(tags, is_ordinary);
}

// Returns false if at most indexes of the referrers tag schema list the manifest. notation writes those by default.
Result<bool> is_in_ordinary_index(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                  const oci::Digest& digest) {
  HANSA_TRY(const auto indexes, catalog::Reachability(view).indexes_of(repository, digest, max_referrers_indexes));
  if (indexes.size() == max_referrers_indexes) return true;
  for (const oci::Digest& index : indexes) {
    HANSA_TRY(const auto tags, view.tags_of(repository, index, max_attachment_tags));
    HANSA_TRY(const bool nested, view.is_child(repository, index));
    if (nested || has_ordinary_tag(tags)) return true;
  }
  return false;
}

// Returns true if the counts show a vulnerability that may exceed the limit, so that the report must be read.
bool may_exceed(const scan::Counts& counts, scan::Severity lowest, bool only_fixable) {
  const auto& numbers = only_fixable ? counts.fixable : counts.all;
  return std::any_of(numbers.begin() + std::to_underlying(lowest), numbers.end(), [](auto n) { return n > 0; });
}

// Returns the vulnerabilities that exceed the limit, the most severe first.
std::vector<const scan::Finding*> exceeding(const scan::Report& report, scan::Severity lowest,
                                            const VulnerabilityLimit& limit) {
  std::vector<const scan::Finding*> found;
  for (const scan::Finding& finding : report.findings) {
    if (finding.severity < lowest || (limit.only_fixable && !finding.fixable())) continue;
    if (!is_among(limit.allowed, finding.id)) found.push_back(&finding);
  }
  std::ranges::sort(found, [](const scan::Finding* a, const scan::Finding* b) {
    return std::tie(b->severity, a->id) < std::tie(a->severity, b->id);
  });
  return found;
}

std::string list_ids(const std::vector<const scan::Finding*>& findings) {
  const std::size_t named = std::min(findings.size(), max_named_vulnerabilities);
  std::string text;
  for (std::size_t i = 0; i < named; ++i) text += (i == 0 ? "" : ", ") + findings[i]->id;
  return named == findings.size() ? text : fmt::format("{} and {} more", text, findings.size() - named);
}

}  // namespace

struct PullPolicy::Pulled {
  oci::RepositoryName repository;
  oci::Digest digest;
  catalog::ManifestRecord record = {};  // It always has its references.
  bool is_attachment = false;

  Error refusal(const std::string& reason) const {
    return registry::policy_refusal("the policy of repository " + repository.text() + " refuses " + digest.text() +
                                    " because " + reason);
  }
};

bool PullPolicy::applies_to(const oci::RepositoryName& repository) const {
  const auto settings = deps_.settings.get();
  return std::ranges::any_of(settings->rules,
                             [&](const Rule& rule) { return rule.checks_pulls() && rule.applies_to(repository); });
}

io::Task<Result<void>> PullPolicy::check(registry::ManifestRead read) {
  const auto settings = deps_.settings.get();
  std::vector<const Rule*> rules;
  for (const Rule& rule : settings->rules) {
    if (rule.checks_pulls() && rule.applies_to(read.repository) && !is_exempt(rule, read.who.identity())) {
      rules.push_back(&rule);
    }
  }
  if (rules.empty()) co_return Result<void>{};
  HANSA_CO_TRY(const Pulled pulled, co_await examine(read));
  if (pulled.is_attachment) co_return Result<void>{};
  for (const Rule* rule : rules) {
    if (rule->require_signature) HANSA_CO_CHECK(co_await require_signature(pulled, rule->trusted_keys));
    // Each platform is judged when it is pulled, so that a vulnerable one does not block the others.
    if (rule->limits_vulnerabilities() && pulled.record.kind == oci::ManifestKind::image) {
      HANSA_CO_CHECK(co_await limit_vulnerabilities(pulled, rule->vulnerabilities));
    }
  }
  co_return Result<void>{};
}

io::Task<Result<PullPolicy::Pulled>> PullPolicy::examine(const registry::ManifestRead& read) {
  Pulled pulled{.repository = read.repository, .digest = read.digest};
  std::vector<oci::Tag> tags;
  {
    HANSA_CO_TRY(auto view, deps_.catalog.snapshot());
    HANSA_CO_TRY(auto stored, view.manifest_record(read.repository, read.digest));
    if (!stored) {  // It was just deleted, or a peer resolved it during an outage.
      co_return make_error(ErrorCode::unavailable, Subject::manifest,
                           "this node cannot check " + read.digest.text() + " against the policy now; try again");
    }
    pulled.record = std::move(stored->record);
    HANSA_CO_TRY(tags, view.tags_of(read.repository, read.digest, max_attachment_tags));
  }
  catalog::ManifestRecord& record = pulled.record;
  if (record.details_in_body && record.kind == oci::ManifestKind::image) {
    HANSA_CO_TRY(auto body, co_await loader_.load(read.repository, read.digest, record.size));
    HANSA_CO_TRY(const auto manifest, co_await registry::parse_manifest_body(record.media_type, std::move(body)));
    record.references = catalog::references_of(manifest);
  }
  // Nothing that a client can reach through an ordinary tag is an attachment, whatever it claims to be.
  const bool has_its_form =
      record.kind == oci::ManifestKind::index ? !tags.empty() : has_only_attachment_layers(record.references);
  if (!has_its_form || has_ordinary_tag(tags)) co_return pulled;
  HANSA_CO_TRY(auto view, deps_.catalog.snapshot());
  HANSA_CO_TRY(const bool listed, is_in_ordinary_index(view, read.repository, read.digest));
  pulled.is_attachment = !listed;
  co_return pulled;
}

// The signature of an index covers the digests of its children, at any depth.
io::Task<Result<void>> PullPolicy::require_signature(const Pulled& pulled, const std::vector<std::string>& keys) {
  std::vector<oci::Digest> candidates{pulled.digest};
  std::string explanation;
  bool pending = false;
  for (std::size_t i = 0; i < candidates.size(); ++i) {
    HANSA_CO_TRY(const trust::Verdict verdict, co_await deps_.verifier->verify(pulled.repository, candidates[i]));
    if (verdict.find_trusted(keys) != nullptr) co_return Result<void>{};
    pending = pending || verdict.is_pending();
    if (i == 0) explanation = verdict.explain(keys);
    HANSA_CO_TRY(auto view, deps_.catalog.snapshot());
    HANSA_CO_TRY(const auto indexes, catalog::Reachability(view).indexes_of(pulled.repository, candidates[i],
                                                                            max_signed_candidates - candidates.size()));
    for (const oci::Digest& index : indexes) {
      if (!is_among(candidates, index)) candidates.push_back(index);
    }
  }
  if (pending) {
    co_return make_error(ErrorCode::unavailable, Subject::manifest,
                         "the signatures of " + pulled.digest.text() + " cannot be read now; try again");
  }
  ++refused_.signature;
  if (candidates.size() > 1) explanation += ", and no index that lists it has a trusted one";
  co_return pulled.refusal(explanation + "; sign it with a key that the registry trusts for this repository");
}

io::Task<Result<void>> PullPolicy::limit_vulnerabilities(const Pulled& pulled, const VulnerabilityLimit& limit) {
  scan::Status status;
  {
    HANSA_CO_TRY(auto view, deps_.catalog.snapshot());
    HANSA_CO_TRY(status, scan::read_status(view, pulled.repository, pulled.digest));
  }
  if (status.state != scan::State::scanned) {
    const auto& references = pulled.record.references;
    const bool is_container = has_image_config(references) && !has_only_attachment_layers(references);
    const bool never = status.state == scan::State::not_scannable;
    if (limit.allow_unscanned || (never && !is_container)) co_return Result<void>{};
    ++refused_.unscanned;
    co_return pulled.refusal("it has not been scanned for vulnerabilities (" + status.reason + "); " +
                             (never ? "push it in a format that can be scanned" : "try again after the scan"));
  }
  const scan::Severity lowest = scan::parse_severity(limit.severity).value_or(scan::Severity::unknown);
  if (!may_exceed(status.counts, lowest, limit.only_fixable)) co_return Result<void>{};
  HANSA_CO_TRY(const auto report, co_await reports_.read(status.results.front().summary.report));
  const auto findings = exceeding(*report, lowest, limit);
  if (findings.empty()) co_return Result<void>{};
  ++refused_.vulnerabilities;
  co_return pulled.refusal("it has vulnerabilities of severity " + limit.severity + " or above: " + list_ids(findings) +
                           "; update the affected packages, or ask an administrator to allow them");
}

}  // namespace hansa::policy
