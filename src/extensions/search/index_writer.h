// IndexWriter brings the index into line with the catalog. A change takes three steps, so that no transaction is open
// while blobs are read: prepare() finds out what to do, ContentLoader reads the content, and apply() writes the result.
//
// The methods block. ErrorCode::corrupt always refers to the index file, never to the catalog.
//
// Thread safety: one thread at a time may use it. The arguments of the constructor must outlive it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/catalog.h"
#include "catalog/query/snapshot.h"
#include "extensions/search/index.h"

namespace hansa::search {

inline constexpr std::string_view pull_batch_keys = "pulls/";  // The prefix of catalog::keys::pulls().
inline constexpr std::size_t max_unmerged_batches = 256;  // Further batches are counted once they have been merged.

// PullLedger computes current pull counts. Nodes commit their counts in batches, which are merged into the stored
// statistics only minutes later (catalog/plan/counter_plan.h), so the ledger adds the unmerged batches to them.
//
// Thread safety: not thread-safe.
class PullLedger {
 public:
  // Returns the ledger of `view`. It decodes the batches only if they differ from those of this ledger.
  Result<PullLedger> refreshed(catalog::Snapshot& view) const;

  // Returns the pulls of a repository. `view` must be the snapshot of refreshed(), or a pull may count twice.
  Result<catalog::PullCounts> pulls_of(catalog::Snapshot& view, const oci::RepositoryName& repository) const;
  // Adds the repositories whose unmerged counts differ from those in `earlier`.
  void add_changed(const PullLedger& earlier, std::set<std::string>& repositories) const;

 private:
  using Sums = std::map<std::string, catalog::PullCounts>;  // By repository.
  std::string batches_;                                     // Their keys and revisions.
  std::shared_ptr<const Sums> unmerged_ = std::make_shared<Sums>();
};

// These limits keep a step short, because queries wait for the changes that are queued behind it.
inline constexpr std::size_t max_step_keys = 128;
inline constexpr std::size_t max_compared_keys = 1024;
inline constexpr std::size_t max_loaded_repositories = 512;
// Content that could not be read is tried again after a delay that doubles between these two.
inline constexpr io::Duration min_retry_delay = std::chrono::seconds(1);
inline constexpr io::Duration max_retry_delay = std::chrono::minutes(15);

// Returns true for the keys of tags and manifests, which have rows in the index file.
bool has_row(std::string_view key);
// Also returns true for the keys of stars, pull counts and scan results, which only the table reflects.
bool affects_index(std::string_view key);

// Turns every error of the catalog into ErrorCode::unavailable, so that a damaged view is not taken for a damaged
// index.
template <class T>
Result<T> from_catalog(Result<T> result) {
  if (!result) return make_error(ErrorCode::unavailable, "failed to read the catalog: " + result.error().message);
  return result;
}

inline Instant instant_of(io::WallTime time) {
  return time.time_since_epoch().count();
}
// Returns when to try again after `attempts` earlier failures and one at `now`.
Retry next_retry(io::WallTime now, std::int64_t attempts);

struct ManifestChange {
  enum class Action : std::uint8_t { remove, update_push, read_content };
  Action action = Action::remove;
  oci::RepositoryName repository;
  oci::Digest digest;
  Push push;
  ManifestFields fields;           // What the record says. It stands in for a body that cannot be read.
  std::int64_t attempts = 0;       // Earlier attempts to read the content.
  std::optional<Content> content;  // ContentLoader sets it once it has read the body.

  bool is_complete() const { return content && content->summary.config_state != ConfigState::pending; }
};

struct Update {
  struct TagChange {
    std::string repository;
    std::string name;
    std::optional<TagRow> row;
  };
  std::vector<TagChange> tags;
  std::vector<ManifestChange> manifests;
  std::set<std::string> repositories;  // Those whose entries must be computed again.
};

class IndexWriter {
 public:
  IndexWriter(catalog::Catalog& catalog, Index& index, bool with_scans)
      : catalog_(catalog), index_(index), with_scans_(with_scans) {}

  Result<Update> prepare(const std::vector<std::string>& keys);
  // Writes the update and the cursor in one transaction.
  Result<void> apply(const Update& update, const std::optional<jobs::FeedCursor>& cursor);
  Result<std::optional<jobs::FeedCursor>> cursor();
  Result<void> store_cursor(const jobs::FeedCursor& cursor);  // Does not use the catalog.

  Result<std::uint64_t> count_incomplete();
  // Returns the manifests whose content is due for another attempt.
  Result<Update> prepare_retries();
  // Writes the content of the manifests whose rows have not changed meanwhile.
  Result<void> apply_retries(const Update& update);

  // The next two continue after `position`, which is empty at first, and return the next one, or nullopt at the end.
  struct Step {
    std::optional<std::string> next;
    std::vector<std::string> keys;  // Those that differ.
  };
  // Computes the entries of some repositories from the rows.
  Result<Step> load_entries(const std::string& position);
  // Compares some rows with the records whose keys start with `prefix`, which is tag_keys or manifest_keys.
  Result<Step> compare(std::string_view prefix, const std::string& position);

 private:
  Result<void> write_manifest(RowWriter& rows, const ManifestChange& change);
  // Runs `change`, and computes the entries of `repositories` in the same transaction.
  Result<void> write(std::set<std::string> repositories, const std::function<Result<void>(IndexFile&)>& change);
  Result<Table::Entry> entry_of(const std::string& repository, IndexFile& file, catalog::Snapshot& view,
                                const PullLedger& pulls);

  catalog::Catalog& catalog_;
  Index& index_;
  const bool with_scans_;
  PullLedger pulls_;  // What the table reflects.
  std::uint32_t next_repository_id_ = 0;
};

}  // namespace hansa::search
