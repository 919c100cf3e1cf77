// The requests about the history, and the checks that their lists of fields cannot state (base/request.h).
//
// All functions are pure, and fail with an invalid_field().
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/answer.h"
#include "base/oci/short_digest.h"
#include "base/request.h"
#include "catalog/query/history.h"

namespace hansa::history {

inline constexpr std::size_t default_page_size = 100;
inline constexpr std::int64_t latest_request_ms = 9'999'999'999'999;

struct ActivityQuery {
  catalog::ActivityFilter filter;
  std::size_t limit = default_page_size;
};

struct UntaggedQuery {
  oci::RepositoryName repository;
  std::int64_t before = 0;  // The catalog::UntaggedPage::next of the previous page, or 0.
  std::size_t limit = default_page_size;
};

// The members that are set decide what is restored:
//
//   tag              the value that the tag lost last
//   tag and digest   that image, under the tag
//   digest           that image, without a tag
//   tag and to_ms    the value that the tag had at that time
//   to_ms            all tags of the repository or namespace, as they were at that time
struct RestoreRequest {
  std::optional<oci::RepositoryName> repository = {};  // Either this or `name_space` is set.
  std::string name_space = {};
  std::optional<oci::Tag> tag = {};
  std::optional<oci::Digest> digest = {};
  std::optional<std::int64_t> to_ms = {};  // A Unix time. The changes of this millisecond stay.
  bool remove_newer = false;
  bool allow_incomplete = false;
  bool dry_run = false;
  std::string after = {};  // The RestoreSteps::next of the previous page, or empty for the first page.
  // The bytes that the earlier pages of a dry run would have added. The cursor carries them, because nothing is stored.
  std::uint64_t previewed_bytes = 0;
};
// requests::HistoryRestore has the other fields.
void for_fields(Is<RestoreRequest> auto& self, auto field) {
  field.sparse("repository", self.repository);
  field.sparse("tag", self.tag, {"Alone, it gets the digest that it lost last, unless a restore did that (409)."});
  field.sparse("removeNewer", self.remove_newer, {"Deletes the tags and referrers that did not exist at that time."});
  field.sparse("allowIncomplete", self.allow_incomplete, {"Without it, a time before `incompleteUntil` gets 409."});
  field.sparse("dryRun", self.dry_run, {"Checks content, permissions, rules and quotas."});
  field.sparse("last", self.after, {.format = FieldFormat::line});
}

struct PurgeRequest {
  oci::RepositoryName repository;
  bool is_namespace = false;               // It also concerns all repositories below `repository`, and has no digest.
  std::optional<oci::Digest> digest = {};  // Of a manifest or a blob. If it is unset, everything is purged.
  bool dry_run = false;
};

}  // namespace hansa::history

namespace hansa::requests {

inline constexpr FieldRules history_digest_rules{"Its first 12 digits suffice. An ambiguous one gets 400."};

// history::checked() and the handler make `name_space`, `digest` and `to_ms` from these members.
struct HistoryRestore : history::RestoreRequest {
  std::optional<oci::RepositoryName> whole_namespace = {};
  std::optional<oci::ShortDigest> short_digest = {};
  std::optional<std::string> to = {};
};
void for_fields(Is<HistoryRestore> auto& self, auto field) {
  for_fields(as_base<history::RestoreRequest>(self), field);
  field.sparse("namespace", self.whole_namespace, {"Instead of a repository, this name and all below it."});
  field.sparse("digest", self.short_digest, history_digest_rules);
  field.sparse("to", self.to, {"Required without `tag` and `digest`. Changes at this time stay.", FieldFormat::time});
}

struct HistoryPurge {
  std::optional<oci::RepositoryName> repository = {};
  std::optional<oci::RepositoryName> whole_namespace = {};
  std::optional<oci::ShortDigest> short_digest = {};
  bool all = false;
  bool dry_run = false;
};
void for_fields(Is<HistoryPurge> auto& self, auto field) {
  field.sparse("repository", self.repository);
  field.sparse("namespace", self.whole_namespace,
               {"Instead of a repository, everything under this first component of names."});
  field.sparse("digest", self.short_digest, history_digest_rules);
  field.sparse("all", self.all, {"Instead of a digest, everything that the repository keeps."});
  field.sparse("dryRun", self.dry_run);
}

}  // namespace hansa::requests

namespace hansa::history {

// These two leave `digest` unset, because only the catalog can complete the one that the client sent.
Result<RestoreRequest> checked(const requests::HistoryRestore& sent);
Result<PurgeRequest> checked(const requests::HistoryPurge& sent);

// Returns the Unix time in milliseconds of RFC 3339 text, limited to the range from 0 to latest_request_ms.
Result<std::optional<std::int64_t>> parse_instant(const char* field, const std::optional<std::string>& text);
// Returns RFC 3339 text with milliseconds.
std::string format_instant(std::int64_t unix_ms);

}  // namespace hansa::history
