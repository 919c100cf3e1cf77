#include "store/blob/fetch/transfer.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/io/wait.h"

namespace hansa::blob {
namespace {

// The first read of a body is small, because a client may be waiting for the first bytes.
constexpr std::size_t first_read_size = 16 * 1024;

}  // namespace

bool is_local_error(ErrorCode code) {
  return code == ErrorCode::cancelled || is_store_error(code);
}

Error as_origin_error(const Error& error) {
  if (error.code == ErrorCode::cancelled || !is_local_error(error.code)) return error;
  return make_error(ErrorCode::unavailable, "disk error on the sender: " + error.message);
}

io::Task<Result<void>> append_all(std::shared_ptr<io::ByteSource> body, std::shared_ptr<StagedBlob> staged,
                                  std::uint64_t size, io::Duration stall_timeout,
                                  const std::function<void(std::uint64_t)>& on_progress) {
  const Memory memory = body == nullptr ? nullptr : make_memory(transfer_buffer_size);
  const Bytes buffer(memory.get(), body == nullptr ? 0 : transfer_buffer_size);
  std::size_t read_size = std::min(first_read_size, buffer.size());
  while (body != nullptr) {
    const auto got = co_await io::with_deadline(stall_timeout, body->read(buffer.first(read_size)));
    read_size = buffer.size();
    if (!got) co_return as_origin_error(got.error());
    if (*got == 0) break;
    if (staged->size() + *got > size) {
      co_return make_error(ErrorCode::invalid, Subject::digest, "more bytes arrived than the size of the blob");
    }
    HANSA_CO_RETURN_IF_ERROR(co_await staged->append(buffer.first(*got)));
    if (on_progress) on_progress(staged->size());
  }
  if (staged->size() < size) co_return make_error(ErrorCode::disconnected, "the transfer of the blob ended early");
  co_return {};
}

}  // namespace hansa::blob
