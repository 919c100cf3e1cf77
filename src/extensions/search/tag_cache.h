// TagCache keeps the tags of one entry of the table in memory, for the queries that visit all repositories. The first
// such query fills it. It is never stale, because each change of a repository publishes an entry with an empty cache.
//
// Thread safety: thread-safe. Only queries take its lock, so it cannot delay the indexer.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "extensions/search/summary_rows.h"

namespace hansa::search {

// No further cache is filled while all of them together take this much. None is evicted, because a scan would always
// evict what the next scan needs first.
inline constexpr std::uint64_t max_cached_tag_bytes = 96 * MiB;
// A larger repository is read from the file, because filling its cache after each push would cost more than it saves.
inline constexpr std::uint64_t max_cached_repository_tags = 4096;

class TagCache {
 public:
  using Usage = std::atomic<std::uint64_t>;  // The bytes of all caches of an index.
  explicit TagCache(std::shared_ptr<Usage> usage) : usage_(std::move(usage)) {}
  ~TagCache() { *usage_ -= bytes_; }

  // Works like SummaryRows::for_each_tag(), but may omit TagEntry::built and the platforms of the leaves.
  // REQUIRES: `range` names the repository of this entry, which has `count` tags, and `rows` belongs to the same view.
  Result<void> for_each(SummaryRows& rows, const TagRange& range, std::uint64_t count,
                        const SummaryRows::VisitTag& visit);

 private:
  struct Tag {
    TagId id;
    Instant updated;
    Instant tagged;
    Instant pulled;
    std::uint64_t size;
    std::uint64_t downloads;
    std::int64_t danger;
    std::uint16_t name_size;
    std::uint16_t leaf_count;
    Kind kind;
    bool is_signed;
  };
  struct Packed {
    std::vector<Tag> tags;
    std::string names;  // Those of all tags, one after another, like the leaves.
    std::vector<ManifestId> leaves;
  };
  Result<void> fill(SummaryRows& rows, std::string_view repository);

  const std::shared_ptr<Usage> usage_;
  Mutex fill_mutex_;
  std::atomic<std::uint64_t> bytes_ = 0;  // Once it is not 0, `packed_` is complete and never changes.
  Packed packed_;
};

}  // namespace hansa::search
