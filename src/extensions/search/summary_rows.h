// SummaryRows reads the tables of the index file that RepositoryWriter derives from tags and manifests. The methods
// fail like those of RowReader.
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

#include "extensions/search/search.h"
#include "extensions/search/sql.h"
#include "extensions/search/table.h"

namespace hansa::search {

// Narrows the tags that SummaryRows::for_each_tag() reads. It may read others too, so the caller checks each one.
struct TagRange {
  std::string_view repository;  // Empty for all repositories, which requires `manifests` or `by_part`.
  std::string_view prefix;
  std::string_view part;                               // Of the name, in any case.
  const std::vector<ManifestId>* manifests = nullptr;  // The tag leads to one of these.
  bool with_leaves = false;                            // Otherwise TagEntry::leaves stays empty.
  bool by_part = false;  // Looks `part` up in an index of all repositories. See SummaryRows::is_rare().
  bool natural = false;  // Orders the tags of each repository by natural_key().
};

// What the catalog says about a manifest besides its record.
struct ManifestState {
  ManifestId id = 0;
  PullEntry pulls;
  ScanEntry scan;
  bool is_image = false;   // It is a container image and not an index.
  std::uint64_t uses = 0;  // How often it is a leaf of a tagged manifest, which may be itself.
};

struct TagCounts {
  std::uint64_t tags = 0;
  std::uint64_t images = 0;  // The manifests that have these tags.
};

class SummaryRows {
 public:
  explicit SummaryRows(meta::sqlite::Connection& connection) : sql_(connection) {}
  Result<void> create_tables();

  // Returns the entry without its id and its stars. That of an unknown repository has no manifests.
  Result<RepositoryEntry> repository(const std::string& name);
  Result<std::vector<std::string>> repositories_after(std::string_view name, std::size_t limit);

  // These concern only the tags that are not hidden, and leave TagEntry::leaves empty.
  Result<std::optional<TagEntry>> tag(std::string_view repository, std::string_view name);
  Result<TagEntry> tag(const TagId& id);
  Result<std::optional<TagEntry>> newest_tag(std::string_view repository);
  // The next two concern the tags whose names contain `part`, in any case.
  Result<std::uint64_t> count_tags(std::string_view repository, std::string_view part);
  // Stops after `offset + limit` matches. REQUIRES: `sort` is not Sort::stars.
  Result<std::vector<TagId>> sorted_tags(std::string_view repository, Sort sort, std::size_t offset, std::size_t limit,
                                         std::string_view part = {});
  // The next three concern the same tags.
  Result<TagCounts> count_images(std::string_view repository, std::string_view part);
  // Visits them in the order `sort` while `visit` returns true. REQUIRES: `sort` is not Sort::stars.
  Result<void> visit_sorted_tags(std::string_view repository, Sort sort, std::string_view part,
                                 const std::function<Result<bool>(TagId)>& visit);
  Result<void> read_tags(ManifestId manifest, std::string_view part, TaggedImage& image);  // Sets all but `image`.
  // Returns true if an index shows that at most `limit` tags of all repositories contain `part`.
  Result<bool> is_rare(std::string_view part, std::uint64_t limit);
  // Visits tags in the order of their repositories and names.
  using VisitTag = std::function<Result<void>(std::string_view repository, const TagEntry&)>;
  Result<void> for_each_tag(const TagRange& range, const VisitTag& visit);

  Result<ManifestState> state(std::string_view repository, ManifestId id);
  // Visits the manifests of one repository, or of all in the order of their names if `repository` is empty.
  using VisitState = std::function<Result<void>(std::string_view repository, const ManifestState&)>;
  Result<void> for_each_state(std::string_view repository, const VisitState& visit);
  // Visits the manifests of one repository whose digests follow `after`, in that order, until `is_done` returns true.
  Result<void> for_each_state_by_digest(std::string_view repository, std::string_view after, const VisitState& visit,
                                        const std::function<bool()>& is_done = nullptr);
  // Visits, in any order, the images of all repositories whose scan is missing or incomplete, and the manifests that
  // have one of `reports`. It visits none of them twice.
  Result<void> for_each_exposed_state(const std::vector<Fingerprint>& reports, const VisitState& visit);

 private:
  Sql sql_;
};

}  // namespace hansa::search
