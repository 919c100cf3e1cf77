// Lists serves the lists of tags and of referrers in mirrored repositories, as registry::Registry describes. If the
// upstreams fail, a list has the local content and the tags that they listed last.
//
// Thread safety: may be used from any executor.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/lru.h"
#include "extensions/mirror/images/mirrored_manifests.h"
#include "extensions/mirror/on_demand/route.h"
#include "extensions/mirror/recent_checks.h"
#include "extensions/mirror/shared_calls.h"
#include "extensions/mirror/work_queue.h"

namespace hansa::mirror {

inline constexpr std::size_t max_listings = 4096;

class Lists {
 public:
  Lists(Context& context, MirroredManifests& manifests)
      : context_(context), manifests_(manifests), calls_(context), copies_(context), checks_(context.ports.clock) {}

  // Merges the local tags with those of all upstreams. Uses their last list if the next one is slow to arrive.
  io::Task<Result<registry::NameList>> tags(auth::Access who, Route route, registry::Page page);
  // Copies the upstream's referrers before it returns the first page.
  io::Task<Result<registry::ReferrerList>> referrers(auth::Access who, Route route, oci::Digest subject,
                                                     std::vector<std::string> types, registry::Page page);

 private:
  struct Listing {
    std::vector<std::string> names;  // Sorted.
    bool partial = false;            // An upstream has failed, so its newest tags may be missing.
    std::atomic<io::MonotonicTime> used_at = {};
  };

  io::Task<Result<registry::NameList>> local_tags(const auth::Access& who, const Route& route, registry::Page page);
  io::Task<Result<void>> fetch_tags(Route route);
  io::Task<Result<void>> copy_referrers(Route route, oci::Digest subject, std::vector<std::string> types,
                                        std::string key);
  io::Task<void> copy_referrers_unawaited(Route route, oci::Digest subject, std::string key);

  Context& context_;
  MirroredManifests& manifests_;
  SharedCalls calls_;
  WorkQueue copies_;
  RecentChecks checks_;
  // The last list of each route, by Route::key(). The weight is the number of names.
  LruCache<std::string, Listing> listings_{
      {.weight = 2 * upstream::max_listed_names, .entries = max_listings, .keep_oversized = true}};
};

}  // namespace hansa::mirror
