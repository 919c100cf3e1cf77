// MirroredBlobs lets all clients, peers and background jobs that need a blob in a repository share one BlobLoader call,
// which continues if they are cancelled. It checks no permissions.
//
// The methods fail with ErrorCode::not_found or denied if the upstream says so, with ErrorCode::unsupported if its
// answer is_permanent(), with ErrorCode::unavailable for other failures of the upstream, and with the errors of a push.
//
// Thread safety: may be used from any executor.
#pragma once

#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "extensions/mirror/blobs/blob_loader.h"
#include "extensions/mirror/blobs/passed_blobs.h"
#include "extensions/mirror/recent_checks.h"

namespace hansa::mirror {

class MirroredBlobs {
 public:
  struct Opened {
    std::shared_ptr<blob::BlobReader> reader;  // Null if the repository contains the blob now.
    bool shared = false;                       // The caller did not cause a download.
  };

  MirroredBlobs(Context& context, const Owners& owners)
      : context_(context),
        owners_(owners),
        bytes_(context.ports.plane.fetch_store(), context.ports.clock,
               {.stall_timeout = download_stall_timeout, .phase = io::Phase::upstream}) {}
  void run(io::TaskScope& scope) { bytes_.run(scope); }
  void serve(cluster::PeerDispatch& dispatch);
  // Makes later requests of peers fail, so that they turn to the next member. Call it when the scope is cancelled.
  void stop_serving() { stopped_ = true; }

  // If `pull` reads to the end, returns when the first bytes have arrived, and the reader withholds the last ones until
  // the digest has matched (H11). Otherwise returns when it has matched, or when the blob turns out not to fit.
  io::Task<Result<Opened>> open(BlobRequest request, registry::BlobPull pull);
  // Serves the blob from the upstream without storing it.
  io::Task<PassedBlobs::Opened> pass_on(BlobRequest request, registry::BlobPull pull) {
    return passed_.open(std::move(request), std::move(pull));
  }
  // Returns when the repository contains the blob. The bytes need not pass through this node.
  io::Task<Result<void>> store(BlobRequest request);
  // Starts to fetch the blob in the background, unless that is under way. Returns true if its digest has matched
  // already, so that open() would not wait for the upstream.
  Result<bool> prefetch(BlobRequest request);

 private:
  // Starts or joins the arrival, and waits until it has left Stage::starting.
  io::Task<Result<std::shared_ptr<Arrival>>> begin(BlobRequest request);
  Result<std::shared_ptr<Arrival>> join(const BlobRequest& request);
  std::shared_ptr<Arrival> find(const BlobRequest& request) const;  // Returns null if there is none.
  io::Task<void> load(BlobRequest request, std::shared_ptr<Arrival> arrival);
  io::Task<Result<io::PeerResponse>> answer_peer(io::NodeId from, io::PeerRequest call);
  io::Task<Result<void>> fetch_for_peer(BlobRequest request);
  io::Task<PassedBlobs::Opened> open_for_peer(BlobRequest request, std::uint64_t offset);

  Context& context_;
  const Owners& owners_;
  blob::Loader bytes_;
  BlobLoader loader_{context_, owners_, bytes_};
  PassedBlobs passed_{context_, owners_, bytes_};
  std::atomic<bool> stopped_ = false;
  mutable Mutex mutex_;
  std::map<blob::FetchKey, std::shared_ptr<Arrival>> arrivals_ HANSA_GUARDED_BY(mutex_);
  std::map<std::string, std::size_t> counts_ HANSA_GUARDED_BY(mutex_);  // Of arrivals, by upstream name.
};

}  // namespace hansa::mirror
