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

  // Reports a blob to a caller that may_be_pushing() only once it is stored, because that caller will skip the upload.
  // If an incomplete manifest needs the blob, the call waits for the download or, with forwardRanges, passes on the
  // upstream's answer. A request of another mirror always waits for the download, because that mirror takes the answer
  // as permission to share its own copy. Other readers get the size without a download, unless a pull rule must see the
  // blob.
  io::Task<Result<registry::BlobHead>> head(auth::Access who, Route route, oci::Digest digest);
  io::Task<Result<registry::BlobContent>> get(auth::Access who, Route route, oci::Digest digest,
                                              registry::BlobPull pull);
  // Pushes a manifest, and waits for those of its blobs that are on their way from an upstream with forwardRanges,
  // or that were evicted.
  io::Task<Result<registry::ManifestPushed>> put_manifest(auth::Access who, Route route, registry::ManifestPush push);

 private:
  io::Task<Result<registry::BlobHead>> find(auth::Access who, const Route& route, oci::Digest digest);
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
