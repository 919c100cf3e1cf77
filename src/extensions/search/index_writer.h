// IndexWriter brings the index into line with the catalog. A change takes three steps, so that no transaction is open
// while blobs are read: prepare() finds out what to do, ContentLoader reads the content, and apply() writes the result.
//
// The methods block. ErrorCode::corrupt always refers to the index file, never to the catalog.
//
// Thread safety: one thread at a time may use it. The arguments of the constructor must outlive it.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/catalog.h"
#include "catalog/query/snapshot.h"
#include "extensions/scan/results/records.h"
#include "extensions/search/index.h"
#include "extensions/search/pull_ledger.h"
#include "extensions/search/tag_cache.h"

namespace hansa::search {

// These limits keep a step short, because queries wait for the changes that are queued behind it.
inline constexpr std::size_t max_step_keys = 128;
inline constexpr std::size_t max_compared_keys = 1024;
inline constexpr std::size_t max_loaded_repositories = 512;
// Content that could not be read is tried again after a delay that doubles between these two.
inline constexpr io::Duration min_retry_delay = std::chrono::seconds(1);
inline constexpr io::Duration max_retry_delay = std::chrono::minutes(15);

// The prefixes of the records that have rows in the index file, in the order in which a build compares them. Tags come
// first, because each brings its manifest along and so makes an image searchable.
inline constexpr std::array compared_prefixes = {tag_keys, manifest_keys, scan::keys::result_prefix, pull_page_keys,
                                                 pull_batch_keys};
// Returns true for the keys of those records, and for the keys of stars, which only the table reflects.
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
  std::vector<std::string> records;  // The keys of pulls and of scan results.
  std::vector<std::string> starred;  // The repositories whose stars have changed.
};

class IndexWriter {
 public:
  IndexWriter(catalog::Catalog& catalog, Index& index) : catalog_(catalog), index_(index) {}

  Result<Update> prepare(const std::vector<std::string>& keys);
  // Writes the update and the cursor in one transaction.
  Result<void> apply(const Update& update, const std::optional<jobs::FeedCursor>& cursor);
  Result<std::optional<jobs::FeedCursor>> cursor();
  // Stores a cursor with the keys before it that are still to be processed. Does not use the catalog.
  Result<void> store_cursor(const jobs::FeedCursor& cursor, const std::vector<std::string>& pending = {});

  Result<std::uint64_t> count_incomplete();
  // Returns the manifests whose content is due for another attempt.
  Result<Update> prepare_retries();
  // Writes the content of the manifests whose rows have not changed meanwhile.
  Result<void> apply_retries(const Update& update);

  // The next three continue after `position`, which is empty at first, and return the next one, or nullopt at the end.
  struct Step {
    std::optional<std::string> next;
    std::vector<std::string> keys;  // Those that differ.
  };
  // Loads the entries of some repositories into the table.
  Result<Step> load_entries(const std::string& position);
  // Lists some of the pending keys of store_cursor(), and forgets all of them at the end.
  Result<Step> list_pending(const std::string& position);
  // Compares some rows with the records whose keys start with `prefix`, which is one of compared_prefixes.
  Result<Step> compare(std::string_view prefix, const std::string& position);

 private:
  class Transaction;
  // Runs `change`, and publishes the entries of the repositories that it has changed and of those in `reloaded`.
  Result<void> write(const std::vector<std::string>& reloaded,
                     const std::function<Result<void>(Transaction&, IndexFile&)>& change);
  Result<Table::Entry> table_entry(RepositoryEntry entry, catalog::Snapshot& view);

  catalog::Catalog& catalog_;
  Index& index_;
  PullLedger pulls_;
  std::shared_ptr<TagCache::Usage> cached_tag_bytes_ = std::make_shared<TagCache::Usage>(0);
  std::uint32_t next_repository_id_ = 0;
};

}  // namespace hansa::search
