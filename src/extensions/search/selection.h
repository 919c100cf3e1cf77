// Selects, counts and sorts the repositories and tags that match a query and that the caller may read. The results
// point into the table. The functions fail with ErrorCode::too_large if a page exceeds max_page_items, and with the
// error of ReadSet::finish().
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "extensions/accounts/preferences.h"
#include "extensions/search/read_set.h"
#include "extensions/search/search.h"
#include "extensions/search/summary_rows.h"
#include "extensions/search/table.h"

namespace hansa::search {

inline constexpr std::size_t max_listed_platforms = 256;  // In Totals. Pushes can invent any number of platforms.
// Returns zot's rank of a repository's name for a search text, or nullopt if it does not match. Lower is better. A text
// of several words matches the names that contain all of them, the shortest first.
std::optional<int> rank_of(std::string_view text, std::string_view name);

inline constexpr int rank_of_description = 100'000;         // After every match of a name.
inline constexpr std::size_t min_text_in_descriptions = 3;  // Shorter texts are in most descriptions.

bool contains_ignoring_case(std::string_view text, std::string_view part);  // Returns true if `part` is empty.

// The tags of this many manifests are looked up. For more, a query reads all tags in order, which needs no sorting.
inline constexpr std::size_t max_looked_up_manifests = 16'384;

// Returns how many rows a query may look up one by one before a scan of all `rows` is faster. A few are always fast.
constexpr std::uint64_t max_lookups_among(std::uint64_t rows) {
  constexpr std::uint64_t few = 64;
  constexpr std::uint64_t scanned_rows_per_lookup = 16;
  return std::max(few, rows / scanned_rows_per_lookup);
}

// The manifests that match a query by digest, by layers or by a vulnerability.
class ManifestSet {
 public:
  void insert(ManifestId id) {
    const auto index = static_cast<std::size_t>(id);
    if (index >= members_.size()) members_.resize(2 * index + 1);
    if (!members_[index] && first_.size() <= max_looked_up_manifests) first_.push_back(id);
    members_[index] = true;
  }
  bool contains(ManifestId id) const {
    const auto index = static_cast<std::size_t>(id);
    return index < members_.size() && members_[index];
  }
  // Returns the members, or null if there are more than max_looked_up_manifests.
  const std::vector<ManifestId>* few() const { return first_.size() <= max_looked_up_manifests ? &first_ : nullptr; }

 private:
  std::vector<bool> members_;
  std::vector<ManifestId> first_;
};

struct Match {
  const RepositoryEntry* repository = nullptr;
  TagId tag = {};  // Set only for images.
};

// `described` has the sorted names of the repositories whose descriptions match.
Result<Page<Match>> select_repositories(const Table& table, ReadSet& readable, const RepositoryQuery& query,
                                        const accounts::Marks& marks, const std::vector<std::string>& described = {});
// Ignores ImageQuery::digest. If `manifests` is not null, a tag must lead to one of them.
// Also fails like `rows` and `budget`.
Result<Page<Match>> select_images(const Table& table, SummaryRows& rows, ReadSet& readable, Budget& budget,
                                  const ImageQuery& query, const ManifestSet* manifests);
struct FirstTags {
  std::vector<TagId> tags;  // For each manifest of the page, its first matching tag.
  TagCounts matches;        // On all pages.
};
// The caller has checked the permission. Also fails like `rows` and `budget`.
Result<FirstTags> select_first_tags(const RepositoryEntry& repository, SummaryRows& rows, Budget& budget,
                                    const TaggedImageQuery& query);
Result<Totals> count_totals(const Table& table, ReadSet& readable);

}  // namespace hansa::search
