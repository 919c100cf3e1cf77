// BorrowedSource lets a call to a peer read the body of a client's request. After detach() the body is no longer
// accessed, even if the call still refers to this source. The source also records the body's own error, which the call
// may wrap in another.
//
// Thread safety: use it only on the request's executor.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/io/byte_source.h"
#include "base/io/wait.h"

namespace hansa::registry {

class BorrowedSource final : public io::ByteSource {
 public:
  explicit BorrowedSource(io::ByteSource& body) : body_(&body) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (body_ == nullptr) co_return make_error(ErrorCode::disconnected, "the client's request has ended");
    reading_ = true;
    auto got = co_await body_->read(out);
    reading_ = false;
    if (!got) {
      error_ = got.error();
    } else {
      bytes_read_ += *got;
      ended_ = *got == 0;
    }
    for (const auto& waiter : std::exchange(waiting_, {})) waiter.complete(true);
    co_return got;
  }

  // Waits for any read in progress and disconnects from the body, which may then be destroyed.
  io::Task<void> detach() {
    if (reading_) {
      auto wait = io::wait_for<bool>([this](io::Completion<bool> completion) -> io::Work {
        waiting_.push_back(std::move(completion));
        return nullptr;
      });
      co_await wait;
    }
    body_ = nullptr;
  }

  std::uint64_t bytes_read() const { return bytes_read_; }
  bool reading() const { return reading_; }  // Returns true while a read is waiting for the client.
  bool ended() const { return ended_; }
  const std::optional<Error>& error() const { return error_; }

 private:
  io::ByteSource* body_;
  bool reading_ = false;
  bool ended_ = false;
  std::uint64_t bytes_read_ = 0;
  std::optional<Error> error_;
  std::vector<io::Completion<bool>> waiting_;
};

}  // namespace hansa::registry
