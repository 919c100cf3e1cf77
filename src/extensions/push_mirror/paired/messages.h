// What paired sites ask each other about images. Both routes take and return JSON by POST, and refuse other callers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "base/json_fields.h"
#include "net/upstream/remote/target.h"

namespace hansa::push_mirror {

// Both are below /v2/.
inline constexpr const char* admission_path = "_hansa/sites/admission";
inline constexpr const char* pulls_path = "_hansa/sites/pulls";

// How a site protects a repository. A later value protects it better.
enum class Protection : std::uint8_t { none, public_namespace, internal_namespace, private_namespace };

// A change that a site is about to send.
struct Proposal {
  oci::RepositoryName repository;
  std::string reference;             // A tag or a digest.
  std::optional<oci::Digest> value;  // Unset for a delete.
  std::string actor;                 // See auth::actor_to_header().
  Protection protection = Protection::none;
};

enum class Ruling : std::uint8_t {
  wait,  // The access of the primary must arrive first.
  accept,
  refuse,  // The actor lacks the right.
  keep,    // The sender's retention does not apply here.
};

struct Admission {
  Ruling ruling = Ruling::wait;
  std::string reason = {};
  bool expired = false;  // Retention has removed the tag at the answering site.
};

// Asks for the last pulls of a repository, or without one for the repositories that have any.
struct PullsQuestion {
  std::optional<oci::RepositoryName> repository = {};
  std::uint64_t since = 0;  // What has not changed after this revision of the answering site may be omitted.
  std::string last = {};    // The `next` of the previous answer.
  std::optional<std::uint32_t> max_age_ms = {};  // If set, the answer must have every pull that is older.
};

struct PullsAnswer {
  std::vector<oci::RepositoryName> repositories = {};
  // By catalog::pull_id(): the Unix time of the last pull and a lower bound on its age, both in milliseconds.
  std::map<std::string, std::tuple<std::int64_t, std::int64_t>> pulls = {};
  std::uint64_t revision = 0;
  std::string next = {};                // Empty on the last page.
  std::vector<std::string> sites = {};  // With `pulls`, the names of all sites that the answering one knows.
};

void for_fields(Is<Proposal> auto& proposal, auto field) {
  field("repository", proposal.repository);
  field("reference", proposal.reference);
  field.sparse("value", proposal.value);
  field("actor", proposal.actor);
  // Earlier versions know only the levels up to 2, which they take for private.
  Protection level = std::min(proposal.protection, Protection::internal_namespace);
  bool is_internal = proposal.protection == Protection::internal_namespace;
  field("protection", level);
  field.sparse("internal", is_internal);
  if constexpr (field.reads) {
    proposal.protection =
        level == Protection::internal_namespace && !is_internal ? Protection::private_namespace : level;
  }
}

void for_fields(Is<Admission> auto& admission, auto field) {
  field("ruling", admission.ruling);
  field("reason", admission.reason);
  field("expired", admission.expired);
}

void for_fields(Is<PullsQuestion> auto& question, auto field) {
  field.sparse("repository", question.repository);
  field.sparse("since", question.since);
  field.sparse("last", question.last);
  field.sparse("maxAgeMs", question.max_age_ms);
}

void for_fields(Is<PullsAnswer> auto& answer, auto field) {
  field("repositories", answer.repositories);
  field("pulls", answer.pulls);
  field("revision", answer.revision);
  field("next", answer.next);
  field.sparse("sites", answer.sites);
}

// Fails with the errors of the target, or with ErrorCode::invalid. `site` must outlive the task.
template <class Answer>
io::Task<Result<Answer>> ask_site(upstream::remote::TargetRegistry& site, const char* path, Json question) {
  HANSA_CO_TRY(const std::string text, co_await site.post(path, format_json(question)));
  co_return decode_fields<Answer>(text, Strictness::complete);
}

}  // namespace hansa::push_mirror
