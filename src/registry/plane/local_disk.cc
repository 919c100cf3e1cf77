#include "registry/plane/local_disk.h"

#include <algorithm>

#include "catalog/plan/plan_eviction.h"
#include "store/blob/append_pipeline.h"

namespace hansa::registry {
namespace {

// This many bytes are verified before the response header is sent, so that damage at the start of a blob results in a
// 503 and not in a dropped connection.
constexpr std::uint64_t verified_prefix_size = 512 * KiB;

}  // namespace

io::Task<Result<void>> StagedFile::append(io::ByteSource& body, Append options) {
  deferred_.clear();  // Its request failed before store(), and size() has told the client to send it again.
  const auto buffer = buffers_.take();
  // With a relay, a peer is waiting for the bytes, so they are not collected into whole pieces.
  blob::PipelineOptions pipeline{.whole_pieces = !options.relay, .on_appended = std::move(options.relay)};
  if (pipeline.whole_pieces && options.final_digest && file_->size() == 0) {
    // One byte more than a chunk shows that the blob is too large to be deferred.
    const Bytes start = buffer.bytes().first(std::min(buffer.bytes().size(), blob::chunk_size + 1));
    while (pipeline.received < start.size()) {
      auto count = co_await body.read(start.subspan(pipeline.received));
      if (!count) {
        if (pipeline.received > 0) HANSA_CO_RETURN_IF_ERROR(co_await file_->append(start.first(pipeline.received)));
        co_return std::move(count).error();
      }
      if (*count == 0) {
        deferred_ = as_text(start.first(pipeline.received));
        co_return {};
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

std::uint64_t LocalDisk::verified_prefix(std::uint64_t length) {
  return std::min(verified_prefix_size, length);
}

io::Task<BlobPlane::Opened> LocalDisk::open_range(BlobRead read) {
  auto opened = co_await blobs_.open(read.digest);
  if (!opened && opened.error().code == ErrorCode::not_found && on_missing_) on_missing_(read.digest);
  HANSA_CO_TRY(auto reader, std::move(opened));
  const std::uint64_t prefix = verified_prefix(read.length);
  if (!reader->is_verified(read.offset, prefix)) HANSA_CO_RETURN_IF_ERROR(co_await reader->verify(read.offset, prefix));
  co_return reader;
}

io::Task<Result<bool>> LocalDisk::is_available(const oci::RepositoryName&, const oci::Digest& digest) {
  const std::uint64_t size = catalog_.read(&catalog::Snapshot::size_of, digest).value_or(0);
  const auto local = co_await blobs_.examine(digest, size);
  if (!local && local.error().code != ErrorCode::not_found) co_return local.error();
  co_return local.has_value();
}

io::Task<BlobPlane::Staged> LocalDisk::as_staged(io::Task<Result<std::shared_ptr<blob::StagedBlob>>> open_file) {
  HANSA_CO_TRY(auto file, co_await std::move(open_file));
  co_return std::shared_ptr<StagedContent>(std::make_shared<StagedFile>(std::move(file), buffers_));
}

io::Task<Result<std::vector<std::string>>> LocalDisk::list_staged() {
  HANSA_CO_TRY(auto ids, co_await blobs_.list_staged());
  std::erase_if(ids, [this](const std::string& id) { return fetches_.is_in_use(id); });
  co_return ids;
}

io::Task<Result<StoredBlob>> LocalDisk::put(const oci::RepositoryName&, oci::Digest digest, std::string content) {
  const std::uint64_t size = content.size();
  HANSA_CO_TRY(auto receipt, co_await blobs_.put(digest, std::move(content)));
  co_return StoredBlob{.digest = std::move(digest), .size = size, .where = DiskCopies{.local = std::move(receipt)}};
}

io::Task<Result<StoredBlob>> LocalDisk::renew(StoredBlob stored) {
  HANSA_CO_TRY(auto receipt, co_await blobs_.renew_receipt(stored.digest));
  stored.where = DiskCopies{.local = std::move(receipt)};
  co_return stored;
}

io::Task<Result<std::vector<catalog::ReplicaReceipt>>> LocalDisk::collect_receipts(StoredBlob stored) {
  blob::DurabilityReceipt& local = std::get<DiskCopies>(stored.where).local;
  co_return std::vector<catalog::ReplicaReceipt>{
      {.node = std::move(local.node), .disk = std::move(local.disk), .tick = local.tick}};
}

io::Task<Result<catalog::Durability>> LocalDisk::make_durable(StoredBlob& stored, bool is_retry) {
  // Only receipts from after the latest eviction of this digest count (H1).
  HANSA_CO_TRY(const auto evicted, catalog_.read(&catalog::Snapshot::mod_of, catalog::keys::evicted(stored.digest)));
  if (is_retry || evicted != 0) {
    auto renewed = co_await renew(stored);
    if (!renewed && renewed.error().code == ErrorCode::not_found) {
      // Nothing referenced the blob yet, so the sweep or an eviction removed it.
      co_return make_error(
          ErrorCode::unavailable, Subject::blob,
          "the push of " + stored.digest.text() + " took so long that its data was garbage-collected; retry the push");
    }
    HANSA_CO_TRY(stored, std::move(renewed));
  }
  HANSA_CO_TRY(auto receipts, co_await collect_receipts(stored));
  co_return catalog::Durability{.receipts = std::move(receipts), .eviction = {{stored.digest, evicted}}};
}

}  // namespace hansa::registry
