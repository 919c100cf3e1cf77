// The table of all repositories, which is kept in memory, and the figures of tags and manifests, which are kept in the
// index file (summary_rows.h).
//
// Thread safety: a table and its entries are immutable once they are shared.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "extensions/search/rows.h"

namespace hansa::search {

inline constexpr std::size_t max_repository_platforms = 256;
inline constexpr std::size_t max_repository_vendors = 64;

// An image manifest below a tag.
struct LeafEntry {
  ManifestId id = 0;
  Platform platform;
};

// The scan of an image manifest (scan_table.h).
struct ScanEntry {
  Fingerprint report = 0;   // 0 without a result.
  std::int64_t danger = 0;  // The sort key of Sort::severity. See danger_of().
  Instant built = unknown_time;
  bool incomplete = false;  // The result has a scan::Summary::warning.

  bool has_result() const { return report != 0; }
  bool operator==(const ScanEntry&) const = default;
};

// Identifies a tag within one state of the index.
struct TagId {
  ManifestId manifest = 0;
  std::int64_t number = 0;  // Tells the tags of one manifest apart.
};

// A tag that is not hidden.
struct TagEntry {
  std::string name;
  TagId id;
  Instant updated = unknown_time;
  Instant tagged = unknown_time;
  Instant pulled = unknown_time;
  Instant built = unknown_time;
  std::uint64_t size = 0;
  std::uint64_t downloads = 0;
  std::int64_t danger = 0;  // That of the worst platform.
  Kind kind = Kind::other;
  bool is_signed = false;
  std::vector<LeafEntry> leaves;
};

struct PlatformEntry {
  Platform platform;
  bool configured = false;  // A configuration names it. zot's summary of a repository has only these.
  bool operator==(const PlatformEntry&) const = default;
};

// A vendor of an image or, if that is empty, a platform.
struct Trait {
  std::string vendor;
  PlatformEntry platform;
};

struct PullEntry {
  std::uint64_t count = 0;
  Instant last = unknown_time;
  bool operator==(const PullEntry&) const = default;
};

class TagCache;

struct RepositoryEntry {
  std::string name;
  std::uint32_t id = 0;      // A small number that is never used for another name in this process.
  bool truncated = false;    // A limit has cut the leaves, the platforms or the vendors.
  std::uint64_t tags = 0;    // Those that are not hidden.
  std::uint64_t images = 0;  // The manifests that have such a tag.
  std::uint64_t manifests = 0;
  std::vector<PlatformEntry> platforms;
  Instant updated = unknown_time;
  Instant tagged = unknown_time;
  Instant pulled = unknown_time;
  std::uint64_t size = 0;
  std::uint64_t downloads = 0;
  std::uint64_t stars = 0;
  TagEntry newest;  // Without its leaves. Blank if there are no tags.
  std::vector<std::string> vendors;
  // What RepositoryWriter needs to update the fields above.
  struct Sums {
    std::uint64_t attachments = 0;  // The manifests with a subject, and the tags of cosign's attachments.
    std::uint64_t truncated_images = 0;
    std::uint64_t upper_size = 0;
    std::uint64_t lower_size = 0;
  } sums;
  std::shared_ptr<TagCache> tag_cache = nullptr;  // IndexWriter sets it when it publishes the entry.

  bool has_attachments() const { return sums.attachments > 0; }
};

// Describes the repositories of a chunk that have tags, so that a list or a count need not visit each of them.
struct ChunkSummary {
  // Repositories that no Filter tells apart, except by the marks of a user.
  struct Group {
    std::size_t repositories = 0;
    // Has what a Filter examines, and the greatest value of each figure by which repositories are sorted.
    RepositoryEntry greatest;
  };
  std::vector<std::uint32_t> ids;
  std::string names;  // Each is followed by a space.
  std::uint64_t tags = 0;
  std::uint64_t size = 0;
  bool truncated = false;                  // At least one of them is.
  std::vector<const Platform*> platforms;  // The distinct configured ones, in the order of their first occurrence.
  std::vector<Group> groups;
};

class Table {
 public:
  using Entry = std::shared_ptr<const RepositoryEntry>;
  using Changes = std::map<std::string, Entry>;  // By name. Null removes the repository.

  // Some entries with consecutive names.
  class Chunk {
   public:
    explicit Chunk(std::vector<Entry> sorted) : entries(std::move(sorted)) {}
    template <class Visit>
    void for_each(Visit visit) const {
      prefetch();
      for (const Entry& entry : entries) visit(*entry);
    }
    const ChunkSummary& summary() const;  // The first query computes it, so that a push does not.

    const std::vector<Entry> entries;

   private:
    void prefetch() const;
    mutable std::once_flag summarized_;
    mutable ChunkSummary summary_;
  };

  // Returns a changed copy, which shares most of its memory with this table.
  Table with(const Changes& changes) const;
  const RepositoryEntry* find(std::string_view name) const;                            // Returns null if there is none.
  const std::vector<std::shared_ptr<const Chunk>>& chunks() const { return chunks_; }  // In the order of the names.
  std::uint64_t repositories() const { return repositories_; }
  std::uint64_t manifests() const { return manifests_; }

 private:
  friend class TableCursor;
  static constexpr std::size_t max_chunk_size = 128;
  std::size_t chunk_of(std::string_view name) const;  // REQUIRES: there is a chunk.
  void set(const std::string& name, const Entry& entry);

  std::vector<std::shared_ptr<const Chunk>> chunks_;  // None is empty.
  std::uint64_t repositories_ = 0;
  std::uint64_t manifests_ = 0;
};

// TableCursor finds entries by names that never decrease. That takes no search if a name is the last one or the next.
// The table must outlive it.
class TableCursor {
 public:
  explicit TableCursor(const Table& table) : table_(table) {}
  const RepositoryEntry* find(std::string_view name);  // Returns null if there is none.

 private:
  const Table& table_;
  std::size_t chunk_ = 0;
  std::size_t entry_ = 0;
};

}  // namespace hansa::search
