// A tag is *stale* if it came from an upstream, or may have, and no rule updates it any more. staleness_of() decides
// that for `hansa cluster status` and for all verbs of `hansa sync`. Nothing here asks an upstream or changes anything.
//
// The functions fail like the catalog's reads. Thread safety: everything may be used from any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "catalog/catalog.h"
#include "catalog/query/record_reads.h"
#include "extensions/mirror/name_resolution.h"

namespace hansa::mirror::kinds {

inline constexpr std::size_t tags_per_stale_scan = 1000;

enum class Staleness : std::uint8_t {
  none,
  conflict,    // It was imported, and the upstream of a polling rule has it with another digest.
  unreached,   // No rule for its upstream reaches the repository.
  unselected,  // Its rule has no `onDemand`, and no longer selects the tag.
};

// `resolution` is that of the tag's repository. It ignores TagRecord::kept.
Staleness staleness_of(const Resolution& resolution, const oci::Tag& tag, const catalog::TagRecord& record);

struct StaleTag {
  oci::Tag tag;
  catalog::Stored<catalog::TagRecord> stored;
  Staleness staleness = Staleness::none;
};

struct StaleTags {
  oci::RepositoryName repository;
  Resolution resolution;
  std::vector<StaleTag> tags = {};  // Not empty.
};

// Returns why the tag is stale, as a clause.
std::string reason_for_staleness(const StaleTags& stale, const StaleTag& tag);

// Finds the stale tags of one repository or of all, page by page. A repository can appear in consecutive pages.
class StaleTagScan {
 public:
  // The upstreams must outlive the scan.
  StaleTagScan(const Upstreams& upstreams, const std::optional<oci::RepositoryName>& only);
  // The page includes the tags that an administrator has chosen to keep, unless their repository is being dropped.
  Result<std::vector<StaleTags>> next(catalog::Snapshot& view);
  bool done() const { return rows_.done(); }

 private:
  const Upstreams& upstreams_;
  catalog::RecordScan rows_;
};

// Describes the stale tags that no administrator has chosen to keep.
class StaleTagReport {
 public:
  struct Text {
    std::size_t repositories = 0;
    std::vector<std::string> lines = {};  // For the first max_listed_names repositories, each with the remedies.
  };

  // It reads all tags of the registry. After a slow scan, it returns the same text for a while, unless the rules have
  // changed. It omits hosted repositories unless this site is a primary.
  io::Task<Result<Text>> read(catalog::Catalog& catalog, std::shared_ptr<const Upstreams> upstreams);

 private:
  Mutex mutex_;
  std::shared_ptr<const Upstreams> upstreams_ HANSA_GUARDED_BY(mutex_);
  io::Duration valid_until_ HANSA_GUARDED_BY(mutex_) = {};  // Since the boot.
  Text text_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::mirror::kinds
