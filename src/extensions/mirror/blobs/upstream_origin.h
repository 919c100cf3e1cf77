// UpstreamOrigin supplies a blob from the members that own it (owners.h) or, after them, from the upstream. It resumes
// a broken transfer, even from another source.
//
// Thread safety: as for blob::BlobOrigin.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "extensions/mirror/blobs/owners.h"
#include "store/blob/fetch/origin.h"
#include "store/blob/fetch/size_queues.h"

namespace hansa::mirror {

inline constexpr io::Duration download_stall_timeout = std::chrono::seconds(45);

// Returns true if the blob is known to be so large that smaller ones must not wait behind it.
inline bool is_large(const BlobRequest& request) {
  return request.size.value_or(0) > blob::max_ordinary_blob_size;
}

// Returns the name of the queue for a transfer that asks `owners` members before the upstream. A node holds its permit
// while it waits for an earlier member, which needs a permit too. To rule out a cycle, the owner, its successor and the
// other members take theirs from three separate pools.
std::string queue_of(const BlobRequest& request, std::size_t owners);

// What an origin tells the caller that created it.
struct OriginReport {
  bool from_owner = false;            // The latest transfer came from another member.
  std::optional<Error> error;         // The latest failure.
  std::optional<std::uint64_t> size;  // Set once a transfer has begun.
  bool wrong_content = false;         // The failure is that the bytes do not match the digest or the size.
};

class UpstreamOrigin final : public blob::BlobOrigin {
 public:
  struct Dependencies {
    Context& context;
    const Owners& owners;
    io::Semaphore* downloads;  // May be null if admit() is not called.
  };
  // `urgent` becomes true when a client is waiting.
  UpstreamOrigin(Dependencies deps, BlobRequest request, std::vector<io::NodeId> owners,
                 std::shared_ptr<const std::atomic<bool>> urgent, std::shared_ptr<OriginReport> report);

  io::Task<Result<io::Semaphore::Permit>> admit() override;
  io::Task<Result<blob::Transfer>> open(blob::FetchStatus status) override;
  io::Task<Result<void>> recover(Error error, blob::FetchStatus status) override;

 private:
  // Fails with ErrorCode::timeout if a client joins and no answer follows soon.
  io::Task<Result<blob::Transfer>> open_until_urgent(std::uint64_t offset);
  io::Task<Result<blob::Transfer>> open_first_source(std::uint64_t offset);
  io::Task<Result<blob::Transfer>> open_upstream(std::uint64_t offset);
  Result<void> accept_size(std::uint64_t size);
  Error give_up(Error error);

  const Dependencies deps_;
  BlobRequest request_;             // Its size is set by the first transfer at the latest.
  std::vector<io::NodeId> owners_;  // Those still to be tried. The first is the current one.
  const std::shared_ptr<const std::atomic<bool>> urgent_;
  const std::shared_ptr<OriginReport> report_;
  const io::MonotonicTime deadline_;
  bool began_ = false;         // A transfer has been opened.
  bool final_ = false;         // An owner has reported a failure of the upstream.
  int failures_ = 0;           // Since the last progress.
  std::uint64_t reached_ = 0;  // The offset at the last failure.
};

}  // namespace hansa::mirror
