#include "bucket/verify.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/io/wait.h"
#include "bucket/checksums.h"
#include "bucket/object_source.h"
#include "store/blob/fetch/transfer.h"

namespace hansa::bucket {
namespace {

io::Task<Result<void>> hash_object(ObjectSource& source, ContentHasher& hasher, const Pace& pace) {
  HANSA_CO_RETURN_IF_ERROR(co_await source.connect());
  const Memory memory = make_memory(blob::transfer_buffer_size);
  while (source.remaining() > 0) {
    const Bytes piece(memory.get(), std::min<std::uint64_t>(blob::transfer_buffer_size, source.remaining()));
    HANSA_CO_RETURN_IF_ERROR(co_await source.read_exactly(piece));
    co_await hasher.update(piece);
    const io::Duration delay = pace ? pace(piece.size()) : io::Duration::zero();
    if (delay > io::Duration::zero()) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(delay));
  }
  co_return {};
}

}  // namespace

io::Task<Result<void>> verify_object(object_store::ObjectStore& store, Object object, Pace pace) {
  ObjectSource source(store, object, 0, object.size, nullptr);
  ContentHasher hasher(object.digest.algorithm());
  auto hashed = co_await hash_object(source, hasher, pace);
  if (!hashed) {
    if (source.found_missing()) hashed.error().code = ErrorCode::not_found;
    co_return hashed;
  }
  if (hasher.digest() != object.digest) co_return damaged_object(store, object, "does not match the digest");
  if (!has_checksums_object(object.checksums)) co_return {};
  HANSA_CO_TRY(const auto stored, co_await read_checksums(store, object));
  if (stored == hasher.sums()) co_return {};
  co_return co_await write_checksums(store, std::move(object), hasher.sums());
}

}  // namespace hansa::bucket
