// ManifestLoader reads manifest bodies from the blob plane through an in-memory cache. This header also has the helpers
// that keep large manifests from blocking the event loop.
//
// Thread safety: all methods may be called concurrently. The plane must outlive the loader.
#pragma once

#include <memory>
#include <string>
#include <type_traits>

#include "base/io/single_flight.h"
#include "base/io/wait.h"
#include "catalog/catalog.h"
#include "registry/body_cache.h"
#include "registry/plane/blob_plane.h"

namespace hansa::registry {

class ManifestLoader {
 public:
  ManifestLoader(BlobPlane& plane, std::size_t cache_bytes) : plane_(plane), cache_(cache_bytes) {}

  // Returns the body of a manifest of `size` bytes. `client` is the quota_key() to which the memory is charged, or
  // empty for internal reads. Fails with ErrorCode::unavailable if the data is missing, and with ErrorCode::too_many if
  // the memory limit is reached. `repository` must outlive the task.
  io::Task<Result<std::shared_ptr<const std::string>>> load(const oci::RepositoryName& repository, oci::Digest digest,
                                                            std::uint64_t size, std::string client = {});

  // Adds the body of a newly pushed manifest to the cache.
  void cache(const oci::Digest& digest, std::shared_ptr<const std::string> body) {
    cache_.insert(digest, std::move(body));
  }

 private:
  using Body = std::shared_ptr<const std::string>;
  io::Task<Result<Body>> read(const oci::RepositoryName& repository, oci::Digest digest, std::uint64_t size,
                              std::string client);

  BlobPlane& plane_;
  BodyCache cache_;
  io::SingleFlight<std::string, Body> reads_;
};

// Calls `function`, which processes a manifest body of `size` bytes. Up to 64 KiB take about 0.1 ms and run on the
// event loop. Larger bodies are processed on a pool thread, so that they delay only their own request.
template <class F>
io::Task<std::invoke_result_t<F&>> offload_if_large(std::size_t size, F function) {
  if (size <= 64 * KiB) co_return function();
  co_return co_await io::blocking(io::Pool::disk, std::move(function));
}

// Parses a manifest body, on a pool thread if it is large.
io::Task<Result<oci::Manifest>> parse_manifest_body(std::string media_type, std::shared_ptr<const std::string> body);

// Returns Weight::heavy if the manifest has too many references for its commit to be planned on the event loop.
catalog::Weight planning_weight(const oci::Manifest& manifest);

}  // namespace hansa::registry
