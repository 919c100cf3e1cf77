// The requests about the history, in the form of docs/reference/openapi.yaml. Each parser reads a query or a body, and
// fails like RequestFields::finish(). All functions are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/oci/short_digest.h"
#include "base/request_fields.h"
#include "catalog/query/history.h"

namespace hansa::history {

inline constexpr std::size_t default_page_size = 100;
inline constexpr std::size_t max_page_size = 1000;

struct ActivityQuery {
  catalog::ActivityFilter filter;
  std::size_t limit = default_page_size;
};
Result<ActivityQuery> parse_activity_query(RequestFields& fields);

struct UntaggedQuery {
  oci::RepositoryName repository;
  std::int64_t before = 0;  // The catalog::UntaggedPage::next of the previous page, or 0.
  std::size_t limit = default_page_size;
};
Result<UntaggedQuery> parse_untagged_query(RequestFields& fields);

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
  bool remove_newer = false;               // Delete the tags and referrers that did not exist at that time.
  bool allow_incomplete = false;           // Also go back to a time from which the history is not complete.
  bool dry_run = false;
  std::string after = {};  // The RestoreSteps::next of the previous page, or empty for the first page.
  // The bytes that the earlier pages of a dry run would have added. The cursor carries them, because nothing is stored.
  std::uint64_t previewed_bytes = 0;
};

// A request whose `digest` is still unset, because only the catalog can complete the one that the client sent.
template <class Request>
struct Parsed {
  Request request;
  std::optional<oci::ShortDigest> digest;
};
Result<Parsed<RestoreRequest>> parse_restore_request(RequestFields& fields);

struct PurgeRequest {
  oci::RepositoryName repository;
  bool is_namespace = false;               // It also concerns all repositories below `repository`, and has no digest.
  std::optional<oci::Digest> digest = {};  // Of a manifest or a blob. If it is unset, everything is purged.
  bool dry_run = false;
};
Result<Parsed<PurgeRequest>> parse_purge_request(RequestFields& fields);

// Returns RFC 3339 text with milliseconds.
std::string format_instant(std::int64_t unix_ms);

}  // namespace hansa::history
