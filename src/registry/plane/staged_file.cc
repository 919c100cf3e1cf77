#include "registry/plane/staged_file.h"

#include <algorithm>

#include "store/blob/append_pipeline.h"

namespace hansa::registry {

io::Task<Result<void>> StagedFile::append(io::ByteSource& body, Append options) {
  const auto buffer = buffers_.take();
  // With a relay, a peer is waiting for the bytes, so they are not collected into whole pieces.
  blob::PipelineOptions pipeline{.whole_pieces = !options.relay, .on_appended = std::move(options.relay)};
  if (pipeline.whole_pieces && options.final_digest && file_->size() == 0) {
    // One byte more than a chunk shows that the blob is too large to be deferred.
    const Bytes start = buffer.bytes().first(std::min(buffer.bytes().size(), blob::chunk_size + 1));
    while (pipeline.received < start.size()) {
      auto count = co_await body.read(start.subspan(pipeline.received));
      if (!count) {
        if (pipeline.received > 0) HANSA_CO_CHECK(co_await file_->append(start.first(pipeline.received)));
        co_return std::move(count).error();
      }
      if (*count == 0) {
        deferred_ = as_text(start.first(pipeline.received));
        co_return Result<void>{};
      }
      pipeline.received += *count;
    }
  }
  co_return co_await blob::append_pipelined(body, *file_, buffer.bytes(), std::move(pipeline));
}

io::Task<Result<StoredBlob>> StagedFile::store(blob::BlobStore& blobs, oci::Digest digest) {
  const std::uint64_t size = file_->size() + deferred_.size();
  auto finish =
      deferred_.empty() ? blobs.finish(file_, digest) : blobs.finish_with(file_, std::exchange(deferred_, {}), digest);
  HANSA_CO_TRY(auto receipt, co_await std::move(finish));
  co_return StoredBlob{.digest = std::move(digest), .size = size, .where = DiskCopies{.local = std::move(receipt)}};
}

}  // namespace hansa::registry
