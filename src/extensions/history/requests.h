// The requests about the history, in the form of docs/reference/openapi.yaml. Each parser takes a JSON object, in which
// numbers may also be text, as in a query. It fails with ErrorCode::invalid and names the field. All are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/json.h"
#include "catalog/query/history.h"

namespace hansa::history {

inline constexpr std::size_t default_page_size = 100;
inline constexpr std::size_t max_page_size = 1000;

struct ActivityQuery {
  catalog::ActivityFilter filter;
  std::size_t limit = default_page_size;
};
Result<ActivityQuery> parse_activity_query(const Json& fields);

struct UntaggedQuery {
  oci::RepositoryName repository;
  std::int64_t before = 0;
  std::size_t limit = default_page_size;
};
Result<UntaggedQuery> parse_untagged_query(const Json& fields);

// With `tag` or `digest` it concerns one image, and otherwise all tags at the time `to_ms`.
struct RestoreRequest {
  std::optional<oci::RepositoryName> repository = {};  // Either this or `name_space` is set.
  std::string name_space = {};
  std::optional<oci::Tag> tag = {};
  std::optional<oci::Digest> digest = {};
  std::optional<std::int64_t> to_ms = {};
  bool remove_newer = false;  // Delete the tags and referrers that did not exist at that time.
  bool dry_run = false;
  // The `next` of the previous answer is this, or "BYTES AFTER" in a dry run.
  std::string after = {};
  std::uint64_t previewed_bytes = 0;
};
Result<RestoreRequest> parse_restore_request(const Json& fields);

struct PurgeRequest {
  oci::RepositoryName repository;
  bool is_namespace = false;               // It also concerns all repositories below `repository`, and has no digest.
  std::optional<oci::Digest> digest = {};  // Of a manifest or a blob. If it is unset, everything is purged.
  bool dry_run = false;
};
Result<PurgeRequest> parse_purge_request(const Json& fields);

// Returns RFC 3339 text with milliseconds.
std::string format_instant(std::int64_t unix_ms);

}  // namespace hansa::history
