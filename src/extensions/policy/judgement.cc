#include "extensions/policy/judgement.h"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "base/io/wait.h"
#include "base/oci/attachment.h"
#include "base/oci/image_walk.h"
#include "catalog/query/reachability.h"
#include "extensions/policy/attachments.h"

namespace hansa::policy {
namespace {

constexpr std::size_t max_signed_candidates = 256;  // A manifest and the indexes above it.
constexpr std::size_t max_indexes_per_end = 64;     // Of those that list one manifest, the newest and the oldest.
constexpr std::size_t max_fetched_candidates = 4;   // Of those, for which a mirror asks its upstream.
constexpr std::size_t max_judged_children = 256;    // Of one index, at all depths together.
constexpr std::size_t max_attachment_tags = 16;
constexpr std::size_t max_referrers_indexes = 100;  // Each new referrer leaves the previous index behind.
constexpr std::size_t max_named_vulnerabilities = 5;
constexpr io::Duration max_signature_time = std::chrono::seconds(30);  // For all candidates. The answer is then 503.
constexpr io::Duration scan_poll_interval = std::chrono::milliseconds(200);

template <class T>
bool is_among(const std::vector<T>& list, const T& value) {
  return std::ranges::find(list, value) != list.end();
}

bool has_ordinary_tag(const std::vector<oci::Tag>& tags, const oci::Digest& target) {
  const auto is_ordinary = [&target](const oci::Tag& tag) { return !oci::subject_of(tag.text(), target); };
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
    if (nested || has_ordinary_tag(tags, index)) return true;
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

std::string_view config_type(const Shape& shape) {
  const auto config =
      std::ranges::find(shape.references, catalog::ReferenceKind::config, &catalog::ReferenceItem::kind);
  return config == shape.references.end() ? std::string_view() : config->descriptor.media_type;
}

bool is_labelled_as_model(const Shape& shape) {
  // ModelPack, Docker's model runner and ollama.
  constexpr std::string_view prefixes[] = {"application/vnd.cncf.model.", "application/vnd.docker.ai.",
                                           "application/vnd.ollama."};
  return std::ranges::any_of(shape.references, [&](const catalog::ReferenceItem& item) {
    return std::ranges::any_of(prefixes,
                               [&](std::string_view one) { return item.descriptor.media_type.starts_with(one); });
  });
}

// The label selects the entry of the rule, and the content must agree with it.
bool is_allowed_artifact(const Rule& rule, const std::string& artifact_type, const Shape& shape) {
  if (shape.runnable || shape.has_system_files) return false;
  const auto allows = [&rule](std::string_view kind) { return std::ranges::count(rule.allowed_artifacts, kind) > 0; };
  const bool is_listed = allows(artifact_type) || allows(config_type(shape));
  if (config_type(shape) == "application/vnd.cncf.helm.config.v1+json")
    return shape.has_chart && (is_listed || allows("chart"));
  return is_listed || (allows("model") && is_labelled_as_model(shape));
}

Outcome objection(Ground ground, std::string reason) {
  return Objection{ground, std::move(reason)};
}

// The manifest was just deleted, or a peer resolved it during an outage.
Error not_examinable(const oci::Digest& digest) {
  return make_error(ErrorCode::unavailable, Subject::manifest,
                    "this node cannot check " + digest.text() + " against the policy now; try again");
}

Error pending_signatures(const oci::Digest& digest, const std::string& explanation) {
  return make_error(ErrorCode::unavailable, Subject::manifest,
                    "the signatures of " + digest.text() + " cannot be checked now: " + explanation);
}

Outcome unscanned(const VulnerabilityLimit& limit, const std::string& why, std::string_view advice) {
  if (limit.allow_unscanned) return std::nullopt;
  return objection(Ground::unscanned, fmt::format("it has not been scanned for vulnerabilities ({}); {}", why, advice));
}

}  // namespace

struct Judgement::Pulled {
  oci::Digest digest;
  bool is_index = false;
  std::string artifact_type;
  std::optional<oci::Digest> subject;
  bool is_attached = false;  // It names a subject, and a client can reach it through no ordinary tag.
  std::shared_ptr<const Shape> shape = nullptr;

  // BuildKit lists its attestations among the platforms of an image.
  bool is_attestation() const { return shape->only_documents && has_only_attachment_layers(shape->references); }
  bool is_image() const { return shape->runnable || shape->has_system_files; }
};

// The verdict on an index, from the verdicts on its entries. If it has images, only they count. Otherwise an allowed
// artifact beside a refused image, such as the tables of SOCI, would let the index pass.
struct Judgement::Platforms {
  bool has_images = false;
  bool any_allowed = false;
  std::optional<Objection> objection = std::nullopt;  // The first one, while no entry is allowed.

  void add(bool is_image, std::optional<Objection> against) {
    if (is_image && !has_images) *this = {.has_images = true};
    if (is_image != has_images || any_allowed) return;
    any_allowed = !against;
    if (any_allowed || !objection) objection = std::move(against);
  }
};

io::Task<Outcome> Judgement::decide() {
  HANSA_CO_TRY(const auto pulled, co_await examine(read_.digest));
  if (!pulled) co_return not_examinable(read_.digest);
  HANSA_CO_TRY(const bool exempt, co_await is_exempt_attachment(*pulled));
  if (exempt) co_return std::nullopt;
  Outcome outcome = co_await judge(*pulled);
  if (!outcome || !*outcome) co_return outcome;
  if (!pulled->is_attached && pulled->subject && pulled->shape->only_documents) {
    (*outcome)->reason += fmt::format(
        "; an attachment is exempt only without an ordinary tag or index, and with fewer than {} tags and {} indexes",
        max_attachment_tags, max_referrers_indexes);
  } else if (pulled->is_attached && pulled->is_index && pulled->shape->references.size() > max_judged_children) {
    (*outcome)->reason +=
        fmt::format("; an index of referrers is exempt only with up to {} entries", max_judged_children);
  }
  co_return outcome;
}

// An ordinary tag ends the exemption of an attachment. A scan belongs to the digest, so it holds in every repository.
io::Task<Outcome> Judgement::decide_after(const registry::Tagging& tagging) {
  HANSA_CO_TRY(const auto pulled, co_await examine(read_.digest));
  if (!pulled) co_return not_examinable(read_.digest);
  const registry::Tagging* const copy = tagging.source == tagging.repository ? nullptr : &tagging;
  co_return co_await judge(*pulled, copy);
}

io::Task<Judgement::Examined> Judgement::examine(oci::Digest digest) {
  const oci::RepositoryName& repository = read_.repository;
  catalog::ManifestRecord record;
  bool is_attached = false;
  const auto look_up = [&](catalog::Snapshot& view) -> Result<bool> {
    HANSA_TRY(auto stored, view.manifest_record(repository, digest));
    if (!stored) return false;
    record = std::move(stored->record);
    HANSA_TRY(const auto tags, view.tags_of(repository, digest, max_attachment_tags));
    if ((record.owning_subject() || !tags.empty()) && !has_ordinary_tag(tags, digest)) {
      HANSA_TRY(const bool listed, is_in_ordinary_index(view, repository, digest));
      is_attached = !listed;
    }
    return true;
  };
  HANSA_CO_TRY(const bool exists, evidence_.catalog.read(look_up));
  if (!exists) co_return std::nullopt;
  HANSA_CO_TRY(auto shape, co_await evidence_.inspector.shape_of(repository, digest, record));
  co_return Pulled{
      digest,          record.kind == oci::ManifestKind::index, record.artifact_type, record.subject, is_attached,
      std::move(shape)};
}

// Clients must read signatures to verify them. A subject or a tag is only a claim, so the content decides.
io::Task<Result<bool>> Judgement::is_exempt_attachment(const Pulled& pulled) {
  const Shape& shape = *pulled.shape;
  if (!pulled.is_attached || shape.only_documents) co_return pulled.is_attached;
  if (pulled.is_index) {
    if (shape.lists_other_content || !shape.embedded.empty() || shape.references.size() > max_judged_children)
      co_return false;
    for (const catalog::ReferenceItem& item : shape.references) {
      HANSA_CO_TRY(const auto child, co_await examine(item.descriptor.digest));
      if (child && (child->is_index || child->shape->runnable)) co_return false;
    }
    co_return true;
  }
  const bool is_plain_file = !shape.has_archive && config_type(shape) == oci::media_type::empty;
  if (!pulled.subject || !(is_plain_file || is_allowed_artifact(rule_, pulled.artifact_type, shape))) co_return false;
  HANSA_CO_TRY(const auto subject, co_await examine(*pulled.subject));
  if (!subject) co_return false;
  HANSA_CO_TRY(const auto against_subject, co_await judge(*subject));
  co_return !against_subject;
}

io::Task<Outcome> Judgement::judge(const Pulled& pulled, const registry::Tagging* copy) {
  if (rule_.require_signature) {
    auto search = copy != nullptr ? require_copied_signature(pulled, *copy) : require_signature(pulled);
    Outcome outcome = co_await std::move(search);
    if (!outcome || *outcome) co_return outcome;
  }
  if (!rule_.limits_vulnerabilities()) co_return std::nullopt;
  if (!pulled.is_index) co_return co_await limit_vulnerabilities(pulled);
  HANSA_CO_TRY(Platforms platforms, co_await limit_platforms(pulled, 0));
  co_return std::move(platforms.objection);
}

io::Task<Outcome> Judgement::require_signature(const Pulled& pulled) {
  // The rule of a namespace can outlast the configuration under which it was set.
  if (evidence_.verifier == nullptr) {
    co_return Objection{Ground::signature, "its signature cannot be verified while extensions.trust is off"};
  }
  std::vector<oci::Digest> candidates{pulled.digest};
  Outcome outcome = co_await find_signature(pulled, candidates);
  registry::SignatureSource* const source = evidence_.hooks.signature_source();
  if (!outcome || !*outcome || source == nullptr || purpose_ == Purpose::preview) co_return outcome;
  std::string trouble;
  for (std::size_t i = 0; i < std::min(candidates.size(), max_fetched_candidates) && trouble.empty(); ++i) {
    const auto fetched = co_await source->fetch_signatures({read_.who, read_.repository, candidates[i]});
    if (!fetched && fetched.error().code == ErrorCode::cancelled) co_return fetched.error();
    if (!fetched) trouble = "; the signatures of the upstream could not be fetched: " + fetched.error().message;
  }
  outcome = co_await find_signature(pulled, candidates);
  if (outcome && *outcome) (*outcome)->reason += trouble;
  co_return outcome;
}

// A copy brings the image's own signatures, but not a signed index above it. The target may have either already.
io::Task<Outcome> Judgement::require_copied_signature(const Pulled& pulled, const registry::Tagging& tagging) {
  trust::Verdict copied;
  if (trust::Verifier* const verifier = evidence_.verifier) {
    auto inquiry = tagging.omitted.empty() ? verifier->find_signature(tagging.source, pulled.digest, rule_.trusted_keys)
                                           : verifier->verify(tagging.source, pulled.digest);
    HANSA_CO_TRY(copied, co_await std::move(inquiry));
  }
  for (const oci::Digest& omitted : tagging.omitted) {
    std::erase_if(copied.signatures, [text = omitted.text()](const auto& one) { return one.digest == text; });
  }
  if (copied.find_trusted(rule_.trusted_keys) != nullptr) co_return std::nullopt;
  const registry::ManifestRead there{.who = read_.who, .repository = tagging.repository, .digest = pulled.digest};
  Judgement in_target(evidence_, rule_, there, Purpose::preview);
  Outcome outcome = co_await in_target.require_signature(pulled);
  if (!outcome || !*outcome || copied.signatures.empty()) co_return outcome;
  const std::string explanation = copied.explain(rule_.trusted_keys);
  if (copied.is_pending()) co_return pending_signatures(pulled.digest, explanation);
  co_return objection(Ground::signature,
                      explanation + "; sign it with a key that the registry trusts for this repository");
}

// The oldest come first, because a pusher can add any number of indexes after the signed one.
Result<bool> Judgement::add_indexes(const oci::Digest& digest, std::vector<oci::Digest>& candidates) const {
  using Order = catalog::Reachability::Order;
  return evidence_.catalog.read([&](catalog::Snapshot& view) -> Result<bool> {
    catalog::Reachability reachability(view);
    HANSA_TRY(auto indexes, reachability.indexes_of(read_.repository, digest, max_indexes_per_end));
    bool complete = true;
    if (indexes.size() == max_indexes_per_end) {
      HANSA_TRY(const auto oldest,
                reachability.indexes_of(read_.repository, digest, max_indexes_per_end, Order::oldest_first));
      complete = is_among(indexes, oldest.back());
      indexes.insert(indexes.begin(), oldest.begin(), oldest.end());
    }
    for (const oci::Digest& index : indexes) {
      if (is_among(candidates, index)) continue;
      if (candidates.size() >= max_signed_candidates) return false;
      candidates.push_back(index);
    }
    return complete;
  });
}

// The signature of an index covers the digests of its children, at any depth. Appends those indexes to `candidates`.
io::Task<Outcome> Judgement::find_signature(const Pulled& pulled, std::vector<oci::Digest>& candidates) {
  const auto key_of = [this](const oci::Digest& digest) { return read_.repository.text() + ' ' + digest.text(); };
  // A client pulls an index before its platform, so no number of other indexes hides the signed one.
  if (const auto known = evidence_.signed_indexes.find(key_of(pulled.digest)); known && !is_among(candidates, *known))
    candidates.insert(candidates.begin(), *known);
  std::string explanation;
  bool pending = false;
  bool complete = true;
  for (std::size_t i = 0; i < candidates.size(); ++i) {
    const oci::Digest candidate = candidates[i];
    HANSA_CO_TRY(const trust::Verdict verdict,
                 co_await evidence_.verifier->find_signature(read_.repository, candidate, rule_.trusted_keys));
    if (verdict.find_trusted(rule_.trusted_keys) != nullptr) {
      const auto signed_one = std::make_shared<const oci::Digest>(candidate);
      if (candidate != pulled.digest) evidence_.signed_indexes.put(key_of(pulled.digest), signed_one, 1);
      for (const auto& [kind, child] : pulled.shape->references | std::views::take(max_judged_children)) {
        if (pulled.is_index && kind == catalog::ReferenceKind::child)
          evidence_.signed_indexes.put(key_of(child.digest), signed_one, 1);
      }
      co_return std::nullopt;
    }
    pending = pending || verdict.is_pending();
    if (candidate == pulled.digest) explanation = verdict.explain(rule_.trusted_keys);
    if (pending && evidence_.catalog.boot_time() - began_ > max_signature_time) break;
    HANSA_CO_TRY(const bool all, add_indexes(candidate, candidates));
    complete = complete && all;
  }
  if (pending) co_return pending_signatures(pulled.digest, explanation);
  if (!complete) {
    co_return objection(Ground::signature, fmt::format("{}, and only {} of the indexes that list it can be examined; "
                                                       "pull the signed index first, delete the others, or sign it",
                                                       explanation, candidates.size() - 1));
  }
  if (candidates.size() > 1) explanation += ", and no index that lists it has a trusted one";
  co_return objection(Ground::signature,
                      explanation + "; sign it with a key that the registry trusts for this repository");
}

io::Task<Outcome> Judgement::limit_vulnerabilities(const Pulled& pulled) {
  const VulnerabilityLimit& limit = rule_.vulnerabilities;
  if (pulled.is_attestation() || is_allowed_artifact(rule_, pulled.artifact_type, *pulled.shape))
    co_return std::nullopt;
  HANSA_CO_TRY(const scan::Status status, co_await await_scan(pulled.digest));
  if (status.state != scan::State::scanned && status.state != scan::State::not_scannable) {
    co_return unscanned(limit, status.reason, "try again after the scan");
  }
  if (status.state == scan::State::not_scannable) {
    co_return unscanned(limit, status.reason,
                        pulled.is_image() ? "push it in a format that can be scanned"
                                          : "ask an administrator to list its kind in allowedArtifacts");
  }
  const scan::Severity lowest = scan::parse_severity(limit.severity).value_or(scan::Severity::unknown);
  if (may_exceed(status.counts, lowest, limit.only_fixable)) {
    HANSA_CO_TRY(const auto report, co_await evidence_.reports.read(status.results.front().summary.report));
    if (const auto findings = exceeding(*report, lowest, limit); !findings.empty()) {
      co_return objection(Ground::vulnerabilities,
                          "it has vulnerabilities of severity " + limit.severity + " or above: " + list_ids(findings) +
                              "; update the affected packages, or ask an administrator to allow them");
    }
  }
  if (status.warning.empty() || limit.allow_unsupported) co_return std::nullopt;
  co_return objection(Ground::unscanned,
                      "its scan cannot show that it is safe: " + status.warning +
                          "; use a supported base image, or ask an administrator to set allowUnsupported");
}

// Each platform is judged when it is pulled, so that a vulnerable one does not block the others. A host that has them
// asks only for the index, which is therefore refused if none of them is allowed.
io::Task<Result<Judgement::Platforms>> Judgement::limit_platforms(const Pulled& index, int depth) {
  const Shape& shape = *index.shape;
  // Content that cannot be examined may be an image.
  const auto odd = [this](const std::string& why) {
    return Platforms{.has_images = true, .objection = *unscanned(rule_.vulnerabilities, why, "push an ordinary index")};
  };
  if (shape.lists_other_content) co_return odd("it lists content that is not a manifest");
  Platforms all;
  for (const catalog::ReferenceItem& item : shape.references) {
    const bool embedded = is_among(shape.embedded, item.descriptor.digest);
    // After an allowed artifact, the search for images goes on as far as the limit permits.
    if (all.any_allowed && !embedded && (all.has_images || judged_children_ >= max_judged_children)) continue;
    // allowUnscanned does not apply here, because the manifests beyond the limit may be known to be vulnerable.
    if (std::cmp_greater_equal(depth, oci::max_image_depth) || ++judged_children_ > max_judged_children) {
      std::string reason =
          fmt::format("it has too many manifests or levels: the limits are {} and {}; pull a platform by its digest",
                      max_judged_children, oci::max_image_depth);
      co_return Platforms{.has_images = true, .objection = Objection{Ground::unscanned, std::move(reason)}};
    }
    HANSA_CO_TRY(const auto child, co_await examine(item.descriptor.digest));
    if (child && child->is_attestation()) continue;
    Platforms entry{.has_images = !child || child->is_image()};
    if (!child) {
      if (embedded) entry = odd("it embeds a manifest that the repository lacks");
    } else if (child->is_index) {
      HANSA_CO_TRY(entry, co_await limit_platforms(*child, depth + 1));
    } else {
      HANSA_CO_TRY(entry.objection, co_await limit_vulnerabilities(*child));
    }
    if (embedded && entry.objection) co_return entry;
    all.add(entry.has_images, std::move(entry.objection));
  }
  co_return all;
}

// Without the wait, the first pull of every new image would fail.
io::Task<Result<scan::Status>> Judgement::await_scan(const oci::Digest& digest) {
  const VulnerabilityLimit& limit = rule_.vulnerabilities;
  const bool may_wait = purpose_ == Purpose::pull && !rule_.audit && !limit.allow_unscanned;
  std::optional<io::Semaphore::Permit> permit;
  while (true) {
    HANSA_CO_TRY(const auto status, evidence_.catalog.read(scan::read_status, read_.repository, digest));
    if (status.state != scan::State::pending || !may_wait || evidence_.catalog.boot_time() - began_ >= limit.scan_wait)
      co_return status;
    if (!permit) {
      auto taken = co_await evidence_.scan_waiters.take(4 * scan_poll_interval);
      if (!taken && taken.error().code == ErrorCode::cancelled) co_return taken.error();
      if (!taken) continue;
      permit.emplace(*std::move(taken));
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(scan_poll_interval));
  }
}

}  // namespace hansa::policy
