#include "registry/plane/staged_file.h"

namespace hansa::registry {

io::Task<Result<void>> StagedFile::append(io::ByteSource& body, Append options) {
  blob::StagedBlob& file = *file_;
  const auto buffer = buffers_.take();
  // Whole buffers can be written with direct I/O (ADR 12). With a relay, peers are waiting for the bytes and will read
  // them soon, so they go to the page cache at once.
  const bool batch = !options.relay;
  while (true) {
    // The write ends at a block boundary of the file, so that the next one is aligned.
    const Bytes space = buffer.bytes().first(buffer.bytes().size() - file.size() % direct_alignment);
    std::size_t buffered = 0;
    Result<std::size_t> count;
    do {
      count = co_await body.read(space.subspan(buffered));
      buffered += count.value_or(0);
    } while (batch && count.value_or(0) > 0 && buffered < space.size());
    const Bytes bytes = space.first(buffered);
    const bool whole_body = batch && file.size() == 0 && count && *count == 0;
    if (whole_body && options.final_digest && buffered <= blob::chunk_size) {
      deferred_ = as_text(bytes);
      co_return Result<void>{};
    }
    if (buffered > 0) {
      auto write = batch && buffered == large_upload_buffer ? file.append_direct(bytes) : file.append(bytes);
      HANSA_CO_CHECK(co_await std::move(write));
      if (options.relay) co_await options.relay(bytes, file.size());
    }
    if (!count) co_return std::move(count).error();
    if (*count == 0) co_return Result<void>{};
  }
}

io::Task<Result<StoredBlob>> StagedFile::store(blob::BlobStore& blobs, oci::Digest digest) {
  const std::uint64_t size = file_->size() + deferred_.size();
  auto finish =
      deferred_.empty() ? blobs.finish(file_, digest) : blobs.finish_with(file_, std::exchange(deferred_, {}), digest);
  HANSA_CO_TRY(auto receipt, co_await std::move(finish));
  co_return StoredBlob{.digest = std::move(digest), .size = size, .where = DiskCopies{.local = std::move(receipt)}};
}

}  // namespace hansa::registry
