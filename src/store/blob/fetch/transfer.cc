#include "store/blob/fetch/transfer.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/io/wait.h"
#include "store/blob/append_pipeline.h"

namespace hansa::blob {
namespace {

// The first read of a body is small, because a client may be waiting for the first bytes.
constexpr std::size_t first_read_size = 16 * 1024;

// Enforces the length of a body and its stall timeout.
class ExpectedBody final : public io::ByteSource {
 public:
  ExpectedBody(io::ByteSource& body, std::uint64_t length, io::Duration stall_timeout)
      : body_(body), left_(length), stall_timeout_(stall_timeout) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    // Some bodies fill the whole buffer, which would delay the readers of a slow transfer.
    out = out.first(std::min(out.size(), std::exchange(read_size_, transfer_buffer_size)));
    const auto got = co_await io::with_deadline(stall_timeout_, body_.read(out));
    if (!got) co_return as_origin_error(got.error());
    if (*got > left_) {
      co_return make_error(ErrorCode::invalid, Subject::digest, "more bytes arrived than the size of the blob");
    }
    left_ -= *got;
    co_return got;
  }

 private:
  io::ByteSource& body_;
  std::uint64_t left_;
  const io::Duration stall_timeout_;
  std::size_t read_size_ = first_read_size;
};

}  // namespace

bool is_local_error(ErrorCode code) {
  return code == ErrorCode::cancelled || is_store_error(code);
}

Error as_origin_error(const Error& error) {
  if (error.code == ErrorCode::cancelled || !is_local_error(error.code)) return error;
  return make_error(ErrorCode::unavailable, "disk error on the sender: " + error.message);
}

io::Task<Result<void>> append_all(std::shared_ptr<io::ByteSource> body, std::shared_ptr<StagedBlob> staged,
                                  std::uint64_t size, AppendOptions options) {
  if (body != nullptr) {
    const Memory memory = make_memory(options.buffer_size);
    ExpectedBody expected(*body, size - std::min(size, staged->size()), options.stall_timeout);
    PipelineOptions pipeline;
    pipeline.on_appended = [&options](ConstBytes, std::uint64_t written) -> io::Task<void> {
      if (options.on_progress) options.on_progress(written);
      co_return;
    };
    const Bytes buffer(memory.get(), options.buffer_size);
    HANSA_CO_RETURN_IF_ERROR(co_await append_pipelined(expected, *staged, buffer, std::move(pipeline)));
  }
  if (staged->size() < size) co_return make_error(ErrorCode::disconnected, "the transfer of the blob ended early");
  co_return {};
}

}  // namespace hansa::blob
