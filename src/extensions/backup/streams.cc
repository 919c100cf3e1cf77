#include "extensions/backup/streams.h"

#include <chrono>
#include <span>

#include "base/io/wait.h"

namespace hansa::backup {
namespace {

constexpr io::Duration cleanup_limit = std::chrono::seconds(30);

}  // namespace

io::Task<Result<std::string>> read_up_to(io::ByteSource& source, std::size_t count) {
  io::TaskContext& context = co_await io::current_context();
  std::string bytes(count, '\0');
  std::size_t filled = 0;
  while (filled < count) {
    if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "interrupted");
    HANSA_CO_TRY(const std::size_t got, co_await source.read(std::as_writable_bytes(std::span(bytes)).subspan(filled)));
    if (got == 0) break;
    filled += got;
  }
  bytes.resize(filled);
  co_return bytes;
}

io::Task<Result<void>> for_each_chunk(io::ByteSource& source, std::uint64_t size, ConsumeChunk consume) {
  const std::size_t wanted = size < stream_chunk ? size + 1 : stream_chunk;
  for (bool more = true; more;) {
    HANSA_CO_TRY(std::string chunk, co_await read_up_to(source, wanted));
    more = chunk.size() == wanted;
    if (!chunk.empty()) HANSA_CO_RETURN_IF_ERROR(co_await consume(std::move(chunk)));
  }
  co_return {};
}

io::Task<Result<std::size_t>> FileStream::read(Bytes out) {
  auto read_file = [this, out] { return file_->read(offset_, out); };
  HANSA_CO_TRY(const std::size_t got, co_await io::blocking(io::Pool::disk, std::move(read_file)));
  offset_ += got;
  co_return got;
}

io::Task<Result<std::size_t>> VerifiedStream::read(Bytes out) {
  auto got = co_await read_and_hash(out);
  if (!got) failure_ = got.error();
  co_return got;
}

io::Task<Result<std::size_t>> VerifiedStream::read_and_hash(Bytes out) {
  HANSA_CO_TRY(const std::size_t got, co_await source_->read(out));
  if (got > left_ || (got == 0 && (left_ != 0 || hasher_.digest() != digest_))) {
    co_return make_error(ErrorCode::corrupt, Subject::blob, "the content does not match its digest");
  }
  if (got == 0) co_return got;
  left_ -= got;
  auto hash = [this, bytes = out.first(got)] { hasher_.update(bytes); };
  co_await io::blocking(io::Pool::disk, std::move(hash));
  on_read_(got);
  co_return got;
}

io::Task<void> clean_up(io::Task<Result<void>> cleanup) {
  const auto done = co_await io::uncancelled(io::with_deadline(cleanup_limit, std::move(cleanup)));
  static_cast<void>(done.has_value());
}

}  // namespace hansa::backup
