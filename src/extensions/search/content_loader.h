// ContentLoader reads manifests and configuration blobs for the index. It uses the blob plane directly, so a read is
// not a pull and never asks an upstream.
//
// Thread safety: use it on one executor. The arguments of the constructor must outlive it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/io/semaphore.h"
#include "base/log.h"
#include "extensions/search/index_writer.h"
#include "registry/plane/blob_plane.h"
#include "store/meta/replica/feed_thread.h"

namespace hansa::search {

inline constexpr std::size_t max_concurrent_reads = 64;  // Small blobs of other members then share requests.
inline constexpr std::size_t max_concurrent_large_reads = 8;
inline constexpr std::uint64_t large_read_bytes = 64 * KiB;
inline constexpr std::uint64_t max_step_bytes = 16 * MiB;  // After one call has read this much, it starts no new read.

class ContentLoader {
 public:
  // `thread` does the parsing.
  ContentLoader(registry::BlobPlane& plane, meta::FeedThread& thread, Logger& log)
      : plane_(plane), thread_(thread), log_(log) {}

  // Gives a content to each change that needs one. What cannot be read stays incomplete: after an error, after
  // max_step_bytes, and after a read that took longer than `timeout`. Fails only with ErrorCode::cancelled.
  io::Task<Result<void>> load(std::vector<ManifestChange>& changes, io::Duration timeout);

 private:
  io::Task<Result<void>> load_one(ManifestChange& change, std::uint64_t& bytes);
  // Takes `permit` before it reads a large blob. The caller keeps the permit while it has the bytes.
  io::Task<Result<std::string>> read(const oci::RepositoryName& repository, oci::Digest digest, std::uint64_t size,
                                     std::optional<io::Semaphore::Permit>& permit);

  registry::BlobPlane& plane_;
  meta::FeedThread& thread_;
  Logger& log_;
  io::Semaphore large_reads_{"large reads of the search index", max_concurrent_large_reads};
};

}  // namespace hansa::search
