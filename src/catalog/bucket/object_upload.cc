#include "catalog/bucket/object_upload.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/bytes.h"
#include "base/io/wait.h"
#include "catalog/bucket/verify.h"

namespace hansa::bucket {
namespace {

// The size of the reads that do not go directly into a part's buffer.
constexpr std::size_t receive_buffer_size = 128 * KiB;
// The buffer of the first part grows in these steps, so that a small blob does not reserve a whole part.
constexpr std::array<std::uint64_t, 3> first_buffer_sizes = {32 * KiB, 256 * KiB, 2 * MiB};
// Longer than the drivers take to give up on a part.
constexpr io::Duration part_queue_timeout = std::chrono::hours(1);

std::uint64_t first_buffer_size(std::uint64_t needed, std::uint64_t limit) {
  const auto step = std::ranges::lower_bound(first_buffer_sizes, needed);
  return step == first_buffer_sizes.end() ? limit : std::min(*step, limit);
}

}  // namespace

io::Task<Result<Object>> put_object(UploadTarget target, io::SharedBytes content, const ContentHasher& hasher) {
  const ChunkSums sums = hasher.sums();
  // Each attempt has its own key, because a request that failed may still take effect later.
  Object object{.store = target.store_name,
                .digest = hasher.digest(),
                .key = target.environment.new_key(),
                .size = content->size(),
                .checksums = describe_checksums(content->size(), sums)};
  io::TaskScope caching((co_await io::current_context()).executor());
  caching.spawn("cache an upload", target.cache.put(object.digest, content, sums));
  auto stored = co_await target.store.put(object.key, content, object_store::ObjectKind::content);
  co_await caching.join();
  if (!stored) co_return object_store::as_outage(std::move(stored).error());
  target.environment.uploaded_bytes += object.size;
  HANSA_CO_CHECK(co_await write_checksums(target.store, object, sums));
  co_return object;
}

// The tasks that hash and send parts while one call receives the next.
struct ObjectUpload::Pipeline {
  Pipeline(io::Executor& executor, std::size_t parts)
      : slots("sending the parts of one upload", parts), hashing(executor), sending(executor) {}
  io::Task<void> join() {
    co_await sending.join();
    co_await hashing.join();
  }

  io::Semaphore slots;
  io::TaskScope hashing;  // Has at most one task, which keeps the parts in order.
  io::TaskScope sending;
};

ObjectUpload::ObjectUpload(UploadTarget target, PartMemory& memory, oci::Algorithm algorithm)
    : target_(std::move(target)), algorithm_(algorithm), hasher_(algorithm), pending_(target_.environment, memory) {}

// Returns the size of the part that is being received, or 0 if there can be none.
std::uint64_t ObjectUpload::pending_capacity() const {
  const auto number = static_cast<std::uint32_t>(parts_.size() + 1);
  return part_size(number, target_.environment.options.upload.part_size).value_or(0);
}

// A client may name another algorithm at the end than at the start. That is free while all bytes are still here.
void ObjectUpload::use_algorithm(oci::Algorithm algorithm) {
  if (sent_size_ == 0 && algorithm != hasher_.algorithm()) hasher_ = ContentHasher(algorithm);
}

Error ObjectUpload::fail(Error error) {
  if (!failure_) {
    failure_ = make_error(ErrorCode::unavailable, "this upload has failed; start a new one: " + error.message);
  }
  return *failure_;
}

// ---- Receiving --------------------------------------------------------------------------------------------------

io::Task<Result<void>> ObjectUpload::append(io::ByteSource& body, std::optional<oci::Digest> final_digest) {
  if (failure_) co_return *failure_;
  if (final_digest) use_algorithm(final_digest->algorithm());
  io::TaskContext& context = co_await io::current_context();
  Pipeline pipeline(context.executor(), target_.environment.options.upload.parts_in_flight);
  auto result = co_await receive(body, pipeline);
  if (result && final_digest && multipart_) result = co_await send_last_part(*final_digest, pipeline);
  // The parts in flight must arrive after an error too, because the client may resume after them.
  co_await pipeline.join();
  if (failure_) {
    sent_size_ = size();
    pending_.clear();
    co_return context.cancelled() ? make_error(ErrorCode::cancelled, "cancelled during an upload") : *failure_;
  }
  if (!result || !final_digest) co_await pending_.park();
  co_return result;
}

io::Task<Result<void>> ObjectUpload::receive(io::ByteSource& body, Pipeline& pipeline) {
  const Memory memory = make_memory(receive_buffer_size);
  while (!failure_) {
    if (const Bytes space = pending_.space(); !space.empty()) {
      HANSA_CO_TRY(const std::size_t count, co_await body.read(space));
      if (count == 0) co_return Result<void>{};
      pending_.advance(count);
      continue;
    }
    // A full part is sent only when more bytes follow. So a blob of exactly one part needs no multipart upload.
    const std::uint64_t free = pending_capacity() - pending_.size();
    const std::uint64_t limit = free > 0 ? free : target_.environment.options.upload.part_size;
    const Bytes buffer(memory.get(), std::min<std::uint64_t>(receive_buffer_size, limit));
    HANSA_CO_TRY(const std::size_t count, co_await body.read(buffer));
    if (count == 0) co_return Result<void>{};
    if (sealed_) {
      co_return make_error(ErrorCode::range, Subject::upload, "this upload is complete and accepts no more bytes");
    }
    if (free == 0 && parts_.size() + 1 == object_store::max_parts) {
      co_return make_error(ErrorCode::too_large, Subject::blob,
                           fmt::format("a blob in a bucket can have at most {} bytes", size()));
    }
    if (free == 0) HANSA_CO_CHECK(co_await send_pending(pipeline));
    HANSA_CO_CHECK(co_await keep(buffer.first(count), pipeline));
  }
  co_return *failure_;
}

// Appends to the pending part, for which there is no free memory yet.
io::Task<Result<void>> ObjectUpload::keep(ConstBytes data, Pipeline& pipeline) {
  if (!pending_.is_spilled()) {
    const std::uint64_t capacity =
        multipart_ ? pending_capacity() : first_buffer_size(pending_.size() + data.size(), pending_capacity());
    if (!pending_.try_grow(capacity) && pipeline.sending.running() > 0) {
      // This upload's own parts free their memory soon, and waiting for them costs less than the disk.
      co_await pipeline.join();
      pending_.try_grow(capacity);
    }
  }
  co_return co_await pending_.append(data);
}

io::Task<Result<std::shared_ptr<PartBuffer>>> ObjectUpload::load_pending() {
  auto part = co_await pending_.load();
  if (!part && part.error().code == ErrorCode::corrupt) co_return fail(std::move(part).error());
  co_return part;
}

// REQUIRES: no part is being hashed.
io::Task<Result<void>> ObjectUpload::hash_pending() {
  if (hasher_.size() == size()) co_return Result<void>{};
  HANSA_CO_TRY(const auto part, co_await load_pending());
  co_await hasher_.update(part->content().subspan(hasher_.size() - sent_size_));
  co_return Result<void>{};
}

// ---- Sending parts ----------------------------------------------------------------------------------------------

// Hands the pending bytes to the pipeline. They stay pending if this fails.
io::Task<Result<void>> ObjectUpload::send_pending(Pipeline& pipeline) {
  HANSA_CO_TRY(auto permit, co_await pipeline.slots.take(part_queue_timeout));
  if (failure_) co_return *failure_;
  co_await pipeline.hashing.join();
  HANSA_CO_TRY(auto part, co_await load_pending());
  if (!multipart_) {
    auto begun = co_await target_.store.begin_upload(target_.environment.new_key());
    if (!begun) co_return object_store::as_outage(std::move(begun).error());
    multipart_ = *std::move(begun);
  }
  // This fixes the length of the buffer before another thread reads it.
  part->share();
  pipeline.hashing.spawn("hash a part", hash_part(part, hasher_.size() - sent_size_));
  sent_size_ += part->size();
  pending_.clear();
  parts_.emplace_back();
  const auto number = static_cast<std::uint32_t>(parts_.size());
  pipeline.sending.spawn("send a part", send_part(std::move(part), number, std::move(permit)));
  co_return Result<void>{};
}

// Sends the rest alongside the parts in flight. Wrong content is not sent, so that the client can still append to it.
io::Task<Result<void>> ObjectUpload::send_last_part(oci::Digest expected, Pipeline& pipeline) {
  if (sealed_) co_return Result<void>{};
  co_await pipeline.hashing.join();
  HANSA_CO_CHECK(co_await hash_pending());
  if (hasher_.algorithm() == expected.algorithm() && hasher_.digest() != expected) co_return Result<void>{};
  if (pending_.size() > 0) HANSA_CO_CHECK(co_await send_pending(pipeline));
  sealed_ = true;
  co_return Result<void>{};
}

io::Task<void> ObjectUpload::hash_part(std::shared_ptr<PartBuffer> part, std::size_t skip) {
  co_await hasher_.update(part->content().subspan(skip));
}

// The driver has already retried a part that fails here. Keeping it for a later request would tie up its memory for as
// long as the bucket is away, so the upload fails instead.
io::Task<void> ObjectUpload::send_part(std::shared_ptr<PartBuffer> part, std::uint32_t number, io::Semaphore::Permit) {
  auto sent = co_await target_.store.put_part(*multipart_, number, part->share());
  if (!sent) {
    static_cast<void>(fail(std::move(sent).error()));
    co_return;
  }
  parts_[number - 1] = *std::move(sent);
  target_.environment.uploaded_bytes += part->size();
}

// ---- Finishing --------------------------------------------------------------------------------------------------

io::Task<Result<bool>> ObjectUpload::matches(oci::Digest expected) {
  if (failure_) co_return *failure_;
  use_algorithm(expected.algorithm());
  if (hasher_.algorithm() != expected.algorithm()) co_return false;
  auto result = co_await hash_pending();
  if (result) result = hasher_.check(expected);
  if (result) co_return true;
  co_await pending_.park();
  co_return std::move(result).error();
}

io::Task<Result<Object>> ObjectUpload::finish(oci::Digest expected) {
  if (object_ && object_->digest == expected) co_return *object_;
  if (object_) {
    co_return make_error(ErrorCode::invalid, Subject::digest,
                         "this upload was finished with the digest " + object_->digest.text());
  }
  auto object = co_await create_object(expected);
  if (!object) {
    co_await pending_.park();
    co_return object;
  }
  object_ = *object;
  sealed_ = true;
  sent_size_ = size();
  pending_.clear();
  co_return object;
}

io::Task<Result<Object>> ObjectUpload::create_object(oci::Digest expected) {
  HANSA_CO_TRY(const bool verified, co_await matches(expected));
  if (!multipart_) {
    HANSA_CO_TRY(const auto content, co_await load_pending());
    co_return co_await put_object(target_, content->share(), hasher_);
  }
  Pipeline pipeline((co_await io::current_context()).executor(), 1);
  auto sent = co_await send_last_part(expected, pipeline);
  co_await pipeline.join();
  if (failure_) co_return *failure_;
  HANSA_CO_CHECK(sent);
  HANSA_CO_CHECK(co_await complete());
  Object object{
      .store = target_.store_name, .digest = expected, .key = multipart_->key, .size = size(), .checksums = {}};
  if (!verified) HANSA_CO_CHECK(co_await read_back(object));
  ChunkSums sums = hasher_.sums();
  object.checksums = describe_checksums(object.size, sums);
  HANSA_CO_CHECK(co_await write_checksums(target_.store, object, std::move(sums)));
  co_return object;
}

io::Task<Result<void>> ObjectUpload::complete() {
  if (completed_) co_return Result<void>{};
  auto result = co_await target_.store.complete_upload(*multipart_, parts_);
  if (!result && result.error().code == ErrorCode::not_found) {
    // Either an earlier attempt succeeded and its response was lost, or the parts have expired.
    auto info = co_await target_.store.head(multipart_->key);
    if (!info && info.error().code != ErrorCode::not_found) co_return object_store::as_outage(std::move(info).error());
    if (!info || info->size != size()) co_return fail(std::move(result).error());
  } else if (!result) {
    co_return object_store::as_outage(std::move(result).error());
  }
  completed_ = true;
  co_return Result<void>{};
}

// Parts cannot be read before they form an object. No record names that yet, so wrong content does no harm.
io::Task<Result<void>> ObjectUpload::read_back(Object object) {
  auto verified = co_await verify_object(target_.store, object);
  if (verified) co_return verified;
  if (verified.error().code != ErrorCode::corrupt) co_return object_store::as_outage(std::move(verified).error());
  co_return make_error(ErrorCode::invalid, Subject::digest,
                       "the uploaded bytes do not have the digest " + object.digest.text());
}

io::Task<void> ObjectUpload::abort() {
  failure_ = make_error(ErrorCode::not_found, Subject::upload, "this upload was cancelled; start a new one");
  sent_size_ = size();
  pending_.clear();
  const auto multipart = std::exchange(multipart_, std::nullopt);
  if (!multipart || object_) co_return;
  auto request = completed_ ? target_.store.remove(multipart->key) : target_.store.abort_upload(*multipart);
  const auto removed = co_await io::with_deadline(cleanup_timeout, std::move(request));
  if (removed || removed.error().code == ErrorCode::cancelled) co_return;
  target_.environment.ports.log.warn("failed to remove an unfinished upload from the bucket",
                                     {{"error", removed.error().message}});
}

}  // namespace hansa::bucket
