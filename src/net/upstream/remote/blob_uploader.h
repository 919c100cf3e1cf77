// BlobUploader sends blobs to one registry (distribution specification, "Pushing blobs"). A blob goes in one request
// until that fails. It then goes in chunks, from the offset that the registry reports (ADR 67).
//
// Thread safety: may be used from any executor. Await each task before its reference parameters end.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/lru.h"
#include "net/upstream/remote/request.h"

namespace hansa::upstream::remote {

inline constexpr std::uint64_t max_chunk_bytes = 5 * MiB;    // Registries on S3 commonly refuse smaller chunks.
inline constexpr std::uint64_t min_chunk_bytes = 256 * KiB;  // A blob up to this size is never divided.
inline constexpr std::uint64_t max_interrupted_uploads = 1'024;

struct BlobUpload {
  using Open = std::function<std::shared_ptr<io::ByteSource>(std::uint64_t offset)>;

  oci::Digest digest;
  std::uint64_t size = 0;
  std::optional<oci::RepositoryName> mount_from = {};  // A repository of the target that has the blob.
  // Called if the bytes from `first` on are needed. The function that it returns opens them at that or a later offset.
  std::function<io::Task<Result<Open>>(std::uint64_t first)> prepare = {};
};

Request push_request(const char* method, const oci::RepositoryName& repository, std::string resource);
// Fails with ErrorCode::invalid unless the reply says that the content was stored under `digest`.
Result<void> check_created(const Reply& reply, const oci::Digest& digest);

class BlobUploader {
 public:
  using Send = std::function<io::Task<Result<Reply>>(Request)>;

  BlobUploader(Send send, Address address) : send_(std::move(send)), address_(std::move(address)) {}

  // Returns true if the blob was mounted, and false if it was uploaded. Fails with the errors of `send` and of
  // BlobUpload::prepare. After a transient error, the next call for the blob continues the same upload.
  io::Task<Result<bool>> put(const oci::RepositoryName& repository, const BlobUpload& blob);

 private:
  struct Progress;
  class Transfer;

  const Send send_;
  const Address address_;
  std::atomic<bool> takes_single_post_ = true;
  std::atomic<std::uint64_t> max_body_bytes_ = UINT64_MAX;  // Lowered once chunks have overcome a 413.
  LruCache<std::string, const Progress> interrupted_{{.weight = max_interrupted_uploads}};
};

}  // namespace hansa::upstream::remote
