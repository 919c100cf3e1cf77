// The rows of the index file that stand for records of the catalog. Tags and manifests are stored under the keys of
// their catalog records, so that the two can be compared in one pass.
//
// The functions fail with the errors of SQLite. ErrorCode::corrupt means that the file is damaged.
//
// Thread safety: each object uses one connection, within a transaction of the caller.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/records/key_names.h"
#include "extensions/search/content.h"
#include "store/meta/sqlite/database.h"

namespace hansa::search {

inline constexpr std::string_view tag_keys = catalog::key_name::tag;  // The prefix of catalog::keys::tag().
inline constexpr std::string_view manifest_keys =
    catalog::key_name::manifest;  // The prefix of catalog::keys::manifest().
// Images with more layers have no base images and no derived images.
inline constexpr std::size_t max_related_layers = 256;

using ManifestId = std::int64_t;  // Positive. It may be reused after its row was deleted.
using Stamp = std::int64_t;       // A hash of a catalog record and its revisions.

struct TagRow {
  std::string name;
  Stamp stamp = 0;
  meta::Revision mod = 0;
  Instant tagged = unknown_time;
  std::string digest;
  std::string user = {};
};

// The part of a manifest's row that comes from its catalog record.
struct Push {
  Stamp stamp = 0;
  meta::Revision created = 0;
  Instant time = unknown_time;
  std::string user;
  std::string upstream;
  std::string media_type;
};

struct ManifestRow {
  ManifestId id = 0;
  std::string digest;
  Push push;
  Outline outline;

  // Returns false for a tag that was set before the manifest was deleted and pushed again (H13).
  bool is_named_by(const TagRow& tag) const { return tag.mod >= push.created; }
};

// When the content of a manifest is read again, because the last attempt was incomplete.
struct Retry {
  Instant due = 0;
  std::int64_t attempts = 0;
};

struct KeyStamp {
  std::string key;
  Stamp stamp = 0;
};

std::string manifest_key(std::string_view repository, std::string_view digest);
Error missing_row();  // Returns the ErrorCode::corrupt for a row that another one refers to.

// Calls `visit` with `statement` at each of its rows, until that fails.
template <class Visit>
Result<void> for_each_row(meta::sqlite::Statement& statement, Visit visit) {
  while (true) {
    HANSA_TRY(const bool row, statement.step());
    if (!row) return {};
    HANSA_RETURN_IF_ERROR(visit(statement));
  }
}

class RowReader {
 public:
  explicit RowReader(meta::sqlite::Connection& connection) : connection_(connection) {}

  Result<std::optional<TagRow>> tag(std::string_view repository, std::string_view name);
  Result<std::optional<ManifestRow>> manifest(std::string_view repository, std::string_view digest);
  Result<ManifestRow> manifest(ManifestId id);
  // Reads the summary and, unless `extras` is null, the extras. Returns the number of stored bytes that it read.
  Result<std::size_t> document(ManifestId id, Summary& summary, Extras* extras);
  Result<std::vector<std::string>> tags_of(std::string_view repository, std::string_view digest);  // Also hidden ones.
  // Lists the manifests whose digests start with `prefix`.
  Result<std::vector<ManifestRow>> manifests(std::string_view repository, std::string_view prefix);
  // Lists the manifests whose subject is `digest`, or only the signatures among them, in the order of their creation.
  Result<std::vector<ManifestRow>> referrers(std::string_view repository, std::string_view digest, bool only_signatures,
                                             std::size_t limit);
  Result<std::vector<std::string>> repositories_with(std::string_view digest);  // Those that have this manifest.

  // Lists the rows whose keys start with `prefix` and follow the key `after`.
  Result<std::vector<KeyStamp>> stamps(std::string_view prefix, std::string_view after, std::size_t limit);
  struct Incomplete {
    std::string key;
    std::int64_t attempts = 0;
  };
  // Lists the manifests whose retry is due by `now`, or after `latest`, which means that the clock was set back.
  Result<std::vector<Incomplete>> due_retries(Instant now, Instant latest, std::size_t limit);
  Result<std::uint64_t> count_retries();

  // These pass the manifests of all repositories that match to `found`, and stop at its first error. They also call it
  // with 0 for a row that does not match, so that it can end a long search.
  using Found = std::function<Result<void>(ManifestId)>;
  // Finds the manifests for which `text` is part of their own digest or of the digest of a blob.
  Result<void> find_by_digest(std::string_view text, const Found& found);
  // Find the other manifests whose layers start with those of `image`, and those with whose layers `image` starts.
  Result<void> find_derived(const ManifestRow& image, const Found& found);
  Result<void> find_bases(const ManifestRow& image, const Found& found);

 private:
  Result<void> find_chains(std::string_view first, std::string_view last, const ManifestRow& except,
                           const Found& found);

  meta::sqlite::Connection& connection_;
};

// Does not update the summary of the repository. RepositoryWriter does both.
class RowWriter {
 public:
  explicit RowWriter(meta::sqlite::Connection& connection) : connection_(connection) {}

  Result<void> create_tables();
  Result<void> put_tag(std::string_view repository, const TagRow& tag);
  Result<void> remove_tag(std::string_view repository, std::string_view name);
  // REQUIRES: the manifest has no row.
  Result<ManifestId> insert_manifest(std::string_view repository, std::string_view digest, const Push& push,
                                     const Content& content, const std::optional<Retry>& retry);
  Result<void> update_push(std::string_view repository, std::string_view digest, const Push& push);
  Result<void> remove_manifest(const ManifestRow& row);

 private:
  Result<void> write_fingerprints(std::string_view sql, ManifestId id, std::string_view digest, const Outline& outline);

  meta::sqlite::Connection& connection_;
};

}  // namespace hansa::search
