// ResumingBody joins the transfers of an origin into one stream of unverified bytes. It fails with the errors of
// BlobOrigin::recover().
//
// Thread safety: as for BlobOrigin.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "store/blob/fetch/origin.h"

namespace hansa::blob {

// The first bytes of a blob, which this node has already.
struct BodyStart {
  std::shared_ptr<io::ByteSource> body;              // It may end or fail anywhere.
  std::optional<std::uint64_t> size = std::nullopt;  // Of the blob. Without it, `body` is not used.
  // A client has received bytes of `body` up to this offset. The digest must cover those very bytes, so no other source
  // may replace them.
  std::uint64_t sent = 0;
};

class ResumingBody final : public io::ByteSource {
 public:
  // A transfer fails if no byte arrives for `stall_timeout`.
  ResumingBody(std::unique_ptr<BlobOrigin> origin, io::Duration stall_timeout)
      : origin_(std::move(origin)), stall_timeout_(stall_timeout) {}

  // Call one of these two before the first read(). connect() returns the size of the blob.
  io::Task<Result<std::uint64_t>> connect(std::uint64_t offset = 0);
  void begin_with(BodyStart start);

  // Fails with ErrorCode::invalid if the origin has given up because of wrong bytes.
  io::Task<Result<std::size_t>> read(Bytes out) override;
  // Tells the origin that the bytes do not match the digest. Succeeds if connect() would try another source.
  io::Task<Result<void>> reject(Error mismatch);

 private:
  io::Task<Result<std::size_t>> read_start(Bytes out);
  io::Task<Result<std::size_t>> read_origin(Bytes out);
  io::Task<Result<void>> recover(Error error);
  FetchStatus status() const;

  const std::unique_ptr<BlobOrigin> origin_;
  const io::Duration stall_timeout_;
  BodyStart start_;
  std::shared_ptr<io::ByteSource> body_;
  std::uint64_t size_ = 0;
  std::uint64_t offset_ = 0;
  bool ended_by_wrong_bytes_ = false;
};

}  // namespace hansa::blob
