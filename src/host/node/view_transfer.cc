#include "host/node/view_transfer.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/crypto/aead.h"
#include "base/crypto/mac.h"
#include "base/io/wait.h"

namespace hansa::node {
namespace {

constexpr std::size_t view_piece_bytes = 256 * KiB;
constexpr std::size_t view_piece_tag_bytes = 16;  // Of AES-GCM.

std::string view_piece_nonce(std::uint64_t offset) {
  return fmt::format("{:0{}}", offset / view_piece_bytes, crypto::aead_nonce_bytes);
}

class ViewSource final : public io::ByteSource {
 public:
  ViewSource(std::unique_ptr<io::File> file, std::string key, std::shared_ptr<void> slot)
      : file_(std::move(file)), key_(std::move(key)), slot_(std::move(slot)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (unsent_.empty()) {
      auto next = [this] { return read_piece(); };
      HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, std::move(next)));
    }
    const std::size_t count = std::min(out.size(), unsent_.size());
    std::ranges::copy(unsent_.first(count), out.begin());
    unsent_ = unsent_.subspan(count);
    co_return count;
  }

 private:
  Result<void> read_piece() {
    HANSA_TRY(const std::size_t got, file_->read(at_, plain_));
    unsent_ = ConstBytes(plain_).first(got);
    if (got > 0 && !key_.empty()) {
      encrypted_ = crypto::encrypt(key_, view_piece_nonce(at_), as_text(unsent_));
      unsent_ = as_bytes(encrypted_);
    }
    at_ += got;
    return {};
  }

  const std::unique_ptr<io::File> file_;
  const std::string key_;
  const std::shared_ptr<void> slot_;
  std::vector<std::byte> plain_ = std::vector<std::byte>(view_piece_bytes);
  std::string encrypted_;
  ConstBytes unsent_;  // A part of one of the two above.
  std::uint64_t at_ = 0;
};

// Returns less than `out` holds only at the end of the body.
io::Task<Result<std::size_t>> read_view_piece(io::ByteSource& body, Bytes out) {
  std::size_t filled = 0;
  while (filled < out.size()) {
    HANSA_CO_TRY(const std::size_t got,
                 co_await io::with_deadline(view_copy_stall_timeout, body.read(out.subspan(filled))));
    if (got == 0) break;
    filled += got;
  }
  co_return filled;
}

Result<std::string> decrypt_view_piece(std::string_view piece, std::uint64_t offset, const KeyRing& keys) {
  if (keys.current.empty()) return std::string(piece);
  auto plain = keys.verify([piece](const std::string& key) { return crypto::decrypt(key, piece); });
  if (plain && piece.starts_with(view_piece_nonce(offset))) return *std::move(plain);
  return make_error(ErrorCode::corrupt, "the copy of the view was altered on its way between two nodes");
}

}  // namespace

std::string view_copy_key(std::string_view secret, std::string_view salt) {
  return secret.empty() ? std::string() : crypto::hmac_sha256(secret, "hansa view copy\n" + std::string(salt));
}

std::shared_ptr<io::ByteSource> send_view(std::unique_ptr<io::File> file, std::string key, std::shared_ptr<void> slot) {
  return std::make_shared<ViewSource>(std::move(file), std::move(key), std::move(slot));
}

io::Task<Result<std::uint64_t>> receive_view(io::ByteSource& body, io::File& file, KeyRing keys,
                                             std::function<void(std::uint64_t)> on_progress) {
  const std::size_t overhead = keys.current.empty() ? 0 : crypto::aead_nonce_bytes + view_piece_tag_bytes;
  std::vector<std::byte> piece(view_piece_bytes + overhead);
  std::uint64_t at = 0;
  while (true) {
    HANSA_CO_TRY(const std::size_t got, co_await read_view_piece(body, piece));
    if (got == 0) co_return at;
    auto write = [&]() -> Result<void> {
      HANSA_TRY(const std::string plain, decrypt_view_piece(as_text(ConstBytes(piece).first(got)), at, keys));
      HANSA_RETURN_IF_ERROR(file.write(at, as_bytes(plain)));
      file.start_writeback(at, plain.size());
      at += plain.size();
      return {};
    };
    HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, std::move(write)));
    on_progress(at);
    if (got < piece.size()) co_return at;
  }
}

}  // namespace hansa::node
