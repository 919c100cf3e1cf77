// The table of all repositories and their tags, which is kept in memory. Queries filter, count and sort by scanning it,
// and read only the items of the requested page from the index file.
//
// Thread safety: a table and its entries are immutable once they are shared.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/records/member_records.h"
#include "extensions/search/rows.h"

namespace hansa::search {

inline constexpr std::size_t max_repository_platforms = 256;  // Further platforms count as empty.
inline constexpr std::size_t max_repository_vendors = 64;

// An image manifest below a tag.
struct LeafEntry {
  static constexpr std::uint32_t no_platform = max_repository_platforms;
  ManifestId id = 0;
  std::uint32_t platform = no_platform;  // An index into RepositoryEntry::platforms.
};

// The scan of an image manifest (scan_table.h).
struct ScanEntry {
  Stamp stamp = 0;          // Of the result record.
  Fingerprint report = 0;   // 0 without a result.
  std::int64_t danger = 0;  // The sort key of Sort::severity. See danger_of().
  Instant built = unknown_time;
  bool incomplete = false;  // The result has a scan::Summary::warning.

  bool has_result() const { return report != 0; }
};

struct TagEntry {
  std::string name;
  ManifestId manifest = 0;
  Instant updated = unknown_time;
  Instant tagged = unknown_time;
  std::uint64_t size = 0;
  std::uint64_t downloads = 0;
  std::uint32_t first_leaf = 0;  // With `leaf_count`, a range of RepositoryEntry::leaves.
  std::uint16_t leaf_count = 0;
  Kind kind = Kind::other;
  bool is_signed = false;
};

struct PlatformEntry {
  Platform platform;
  bool configured = false;  // A configuration names it. zot's summary of a repository has only these.
};

struct PullEntry {
  Fingerprint manifest = 0;
  std::uint64_t count = 0;
  Instant last = unknown_time;
};

struct RepositoryEntry {
  std::string name;
  std::uint32_t id = 0;      // A small number that is never used for another name in this process.
  std::uint32_t newest = 0;  // An index into `tags`, if there are any.
  std::uint32_t manifests = 0;
  bool has_attachments = false;  // A manifest has a subject, or a tag names a cosign signature.
  bool truncated = false;        // A limit has cut the leaves, the platforms or the vendors.
  std::vector<TagEntry> tags;    // Those that are not hidden, in the order of their names.
  std::vector<PlatformEntry> platforms;
  Instant updated = unknown_time;
  Instant tagged = unknown_time;
  std::uint64_t size = 0;
  std::uint64_t downloads = 0;
  std::uint64_t stars = 0;
  std::vector<LeafEntry> leaves;
  std::vector<ScanEntry> scans;           // One for each of `leaves`. Empty if scanning is off.
  std::vector<ScanEntry> untagged_scans;  // Of the container images that no tag leads to.
  std::vector<std::string> vendors;
  std::vector<PullEntry> pulls;  // In the order of their fingerprints.

  const TagEntry* find_tag(std::string_view tag) const;  // Returns null if there is none.
  std::span<const LeafEntry> leaves_of(const TagEntry& tag) const {
    return std::span(leaves).subspan(tag.first_leaf, tag.leaf_count);
  }
  PullEntry pulls_of(std::string_view digest) const;
};

// Computes an entry from all rows of a repository, in the order in which RowReader lists them. Leaves the name, the id
// and the stars to the caller.
RepositoryEntry summarize(const std::vector<TagRow>& tags, const std::vector<ManifestRow>& manifests,
                          const catalog::PullCounts& pulls);

class Table {
 public:
  using Entry = std::shared_ptr<const RepositoryEntry>;
  using Changes = std::map<std::string, Entry>;  // By name. Null removes the repository.

  // Returns a changed copy, which shares most of its memory with this table.
  Table with(const Changes& changes) const;
  const RepositoryEntry* find(std::string_view name) const;  // Returns null if there is none.
  // Calls `visit` with each entry, in the order of their names.
  template <class Visit>
  void for_each(Visit visit) const {
    for (std::size_t i = 0; i < chunks_.size(); ++i) {
      prefetch(i);
      for (const Entry& entry : *chunks_[i]) visit(*entry);
    }
  }
  std::uint64_t repositories() const { return repositories_; }
  std::uint64_t manifests() const { return manifests_; }

 private:
  using Chunk = std::vector<Entry>;
  static constexpr std::size_t max_chunk_size = 128;
  std::size_t chunk_of(std::string_view name) const;  // REQUIRES: there is a chunk.
  void prefetch(std::size_t chunk) const;
  void set(const std::string& name, const Entry& entry);

  std::vector<std::shared_ptr<const Chunk>> chunks_;  // None is empty.
  std::uint64_t repositories_ = 0;
  std::uint64_t manifests_ = 0;
};

}  // namespace hansa::search
