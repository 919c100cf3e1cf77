// BlobLoader brings one blob into one repository: it reuses a stored copy or downloads the blob, and commits the link.
//
// Knowing a digest must not give access to the blob of another repository. A repository therefore gets bytes that were
// downloaded for another one only if they came from the same upstream with the same credentials, or if everyone may
// read the other repository, and in both cases only if its own upstream repository has the blob too.
//
// Thread safety: load() must run on the executor of the scope in which the blob::Loader runs.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "extensions/mirror/blobs/arrival.h"
#include "extensions/mirror/blobs/upstream_origin.h"
#include "store/blob/fetch/loader.h"

namespace hansa::mirror {

class BlobLoader {
 public:
  BlobLoader(Context& context, const Owners& owners, blob::Loader& bytes)
      : context_(context), owners_(owners), bytes_(bytes) {}

  // Reports every stage but the last to `arrival`.
  io::Task<Result<void>> load(BlobRequest request, std::shared_ptr<Arrival> arrival);

 private:
  struct Attempt {
    BlobRequest request;
    std::shared_ptr<Arrival> arrival;
    io::MonotonicTime began;
    std::shared_ptr<OriginReport> report = std::make_shared<OriginReport>();
    std::optional<std::uint64_t> size() const { return request.size ? request.size : report->size; }
  };

  io::Task<Result<bool>> reuse_stored(const BlobRequest& request);
  io::Task<Result<void>> check_local_space(const BlobRequest& request, const blob::FetchKey& key);
  io::Task<Result<void>> download_if_it_fits(const Attempt& attempt, const blob::FetchKey& key);
  io::Task<Result<void>> download_after_eviction(const Attempt& attempt, const blob::FetchKey& key);
  io::Task<Result<void>> download(const Attempt& attempt, blob::FetchKey key, bool may_follow);
  io::Task<Result<void>> link_downloaded(const Attempt& attempt);
  io::Task<Result<void>> load_past_cache(const Attempt& attempt);
  // Stages the bytes of `origin` through the plane and links them.
  io::Task<Result<void>> store_from(const BlobRequest& request, blob::BlobOrigin& origin);
  std::unique_ptr<blob::BlobOrigin> make_origin(const Attempt& attempt, std::shared_ptr<chain::DownloadWindow> window);

  Context& context_;
  const Owners& owners_;
  blob::Loader& bytes_;
  std::map<std::string, io::Semaphore> downloads_;  // By queue_of().
  std::uint64_t arriving_bytes_ = 0;                // The declared sizes of the first attempts that are running.
  io::Semaphore second_attempts_{"downloading a blob to a short disk", 1};
  std::map<blob::FetchKey, int> unlinked_;  // Verified downloads whose link is being committed, with their number.
};

}  // namespace hansa::mirror
