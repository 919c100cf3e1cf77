// BlobPulls serves HEAD and GET of blobs in mirrored repositories, as registry::Registry describes.
//
// Each method first asks the registry, which checks the permission. Only a miss leads to an upstream.
//
// Thread safety: may be used from any executor.
#pragma once

#include "extensions/mirror/blobs/mirrored_blobs.h"
#include "extensions/mirror/on_demand/route.h"
#include "extensions/mirror/recent_checks.h"
#include "extensions/mirror/work_queue.h"

namespace hansa::mirror {

class BlobPulls {
 public:
  BlobPulls(Context& context, MirroredBlobs& blobs)
      : context_(context), blobs_(blobs), noted_(context.ports.clock), notes_(context) {}

  // Answers with the size and without a download, with three exceptions. A pull rule may have to see the blob. Another
  // mirror takes the answer as permission to share its own copy, and so waits for the download. And a caller that
  // needs_stored_content() finds only a blob that is stored, or that an incomplete manifest is waiting for.
  io::Task<Result<registry::BlobHead>> head(auth::Access who, Route route, oci::Digest digest);
  io::Task<Result<registry::BlobContent>> get(auth::Access who, Route route, oci::Digest digest,
                                              registry::BlobPull pull);

 private:
  io::Task<Result<registry::BlobContent>> get_missing(const auth::Access& who, const Route& route,
                                                      const oci::Digest& digest, const registry::BlobPull& pull);
  // Works like get_missing(), but does not wait long for a blob whose size a manifest has declared.
  io::Task<Result<registry::BlobContent>> get_or_defer(auth::Access who, Route route, oci::Digest digest,
                                                       registry::BlobPull pull);
  // Records in the background that a blob without a manifest is in use, for garbage collection and the size limit.
  void note_use(const oci::RepositoryName& repository, const oci::Digest& digest);

  Context& context_;
  MirroredBlobs& blobs_;
  RecentChecks noted_;
  WorkQueue notes_;
};

}  // namespace hansa::mirror
