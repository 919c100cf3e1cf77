// Lists serves the lists of tags and of referrers in mirrored repositories, as registry::Registry describes. If the
// upstreams fail, a list has only local content.
//
// Thread safety: may be used from any executor.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "extensions/mirror/images/mirrored_manifests.h"
#include "extensions/mirror/on_demand/route.h"
#include "extensions/mirror/recent_checks.h"
#include "extensions/mirror/shared_calls.h"
#include "extensions/mirror/work_queue.h"

namespace hansa::mirror {

class Lists {
 public:
  Lists(Context& context, MirroredManifests& manifests)
      : context_(context), manifests_(manifests), calls_(context), copies_(context), checks_(context.ports.clock) {}

  // Merges the local tags with those of all upstreams.
  io::Task<Result<registry::NameList>> tags(auth::Access who, Route route, registry::Page page);
  // Copies the upstream's referrers before it returns the first page.
  io::Task<Result<registry::ReferrerList>> referrers(auth::Access who, Route route, oci::Digest subject,
                                                     std::vector<std::string> types, registry::Page page);

 private:
  using Names = std::shared_ptr<const std::vector<std::string>>;  // Sorted.
  struct Listing {
    std::string key;
    io::MonotonicTime at;
    Names names;
    bool partial = false;  // One of several upstreams has failed.
  };

  io::Task<Result<registry::NameList>> local_tags(const auth::Access& who, const Route& route, registry::Page page);
  io::Task<Result<void>> fetch_tags(Route route);
  std::optional<Listing> remembered_tags(const Route& route);  // Returns nullopt if there is no recent list.
  io::Task<Result<void>> copy_referrers(Route route, oci::Digest subject, std::vector<std::string> types,
                                        std::string key);
  io::Task<void> copy_referrers_unawaited(Route route, oci::Digest subject, std::string key);

  Context& context_;
  MirroredManifests& manifests_;
  SharedCalls calls_;
  WorkQueue copies_;
  RecentChecks checks_;
  Mutex mutex_;
  std::deque<Listing> listings_ HANSA_GUARDED_BY(mutex_);  // Newest first. They serve the following pages.
};

}  // namespace hansa::mirror
