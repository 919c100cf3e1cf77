#include "store/meta/sqlite/log_check.h"

#include <fmt/core.h>

#include <array>
#include <cstring>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "store/meta/sqlite/vfs.h"

namespace hansa::meta::sqlite {
namespace {

constexpr std::size_t header_bytes = 32;
// Replaces the WAL header. This text is stored on disk.
constexpr std::string_view empty_marker = "hansa: nothing of this is needed";
static_assert(empty_marker.size() == header_bytes);
constexpr std::size_t frame_header_bytes = 24;
constexpr std::size_t frame_bytes = frame_header_bytes + page_size;
constexpr std::size_t sector = 512;  // The unit that a disk writes atomically.

// Returns true if the header starts with the marker, even if an I/O error left only its first byte. No single bit flip
// turns a valid header into this.
bool starts_with_marker(ConstBytes header) {
  // A WAL starts with these bytes, followed by 0x82 or 0x83.
  constexpr std::array<unsigned char, 3> magic = {0x37, 0x7f, 0x06};
  bool marked = true;
  for (std::size_t at = 0; at < magic.size(); ++at) {
    const auto byte = std::to_integer<unsigned char>(header[at]);
    marked = marked && byte == static_cast<unsigned char>(empty_marker[at]);
    if (!marked && (at == 0 || byte != magic[at])) return false;
  }
  return true;
}

struct Sum {
  std::uint32_t a = 0;
  std::uint32_t b = 0;
  bool operator==(const Sum&) const = default;
};

// Computes SQLite's WAL checksum over words in native byte order, as SQLite does when it writes.
Sum add(Sum sum, ConstBytes bytes) {
  std::array<std::uint32_t, 2> words{};
  for (std::size_t at = 0; at + sizeof(words) <= bytes.size(); at += sizeof(words)) {
    std::memcpy(words.data(), bytes.data() + at, sizeof(words));
    sum.a += words[0] + sum.b;
    sum.b += words[1] + sum.a;
  }
  return sum;
}

// All stored numbers, including checksums, are big-endian.
std::uint32_t number_at(ConstBytes bytes, std::size_t at) {
  std::uint32_t out = 0;
  for (const std::byte one : bytes.subspan(at, 4)) out = out << 8U | std::to_integer<std::uint32_t>(one);
  return out;
}

Sum two_at(ConstBytes bytes, std::size_t at) {
  return {.a = number_at(bytes, at), .b = number_at(bytes, at + 4)};
}

struct Frame {
  std::uint32_t page = 0;  // Starts at 1.
  bool commit = false;
  Sum salts;
  Sum stored;
  std::uint64_t offset = 0;

  // A frame header that crosses a sector boundary can be half old and half new after a power failure.
  bool may_be_torn() const { return offset / sector != (offset + frame_header_bytes - 1) / sector; }
};

Frame frame_of(ConstBytes bytes, std::uint64_t offset) {
  return {.page = number_at(bytes, 0),
          .commit = number_at(bytes, 4) != 0,
          .salts = two_at(bytes, 8),
          .stored = two_at(bytes, 16),
          .offset = offset};
}

Sum sum_of(Sum before, ConstBytes frame) {
  return add(add(before, frame.first(8)), frame.subspan(frame_header_bytes));
}

Error corruption_error(const std::string& path, std::uint64_t offset) {
  return make_error(
      ErrorCode::corrupt, Subject::file,
      fmt::format(
          "{} is corrupt at byte {}, and acknowledged commits follow that point. Restore the directory from a backup; "
          "or, to continue without those commits, keep a copy of the directory and run: truncate -s {} {}",
          path, offset, offset, path));
}

// Follows the checksum chain of the frames and remembers the first break.
class FrameChain {
 public:
  explicit FrameChain(ConstBytes header) : salts_(two_at(header, 16)) {
    const Sum own = add({}, header.first(24));
    const Sum stored = two_at(header, 24);
    before_ = {own, stored};
    if (own == stored) return;
    // Either the header or its checksum is corrupt, and the first frame chains from the intact one. Take the salts from
    // that frame.
    first_invalid_ = 0;
    salts_known_ = false;
  }

  // Processes the next frame. Returns true if it proves that an acknowledged transaction is corrupt.
  bool take(ConstBytes bytes, std::uint64_t offset) {
    const Frame frame = frame_of(bytes, offset);
    if (!salts_known_) salts_ = frame.salts;
    salts_known_ = true;
    const bool salted = frame.salts == salts_;
    const Sum own = sum_of(before_.front(), bytes);
    const bool one = before_.front() == before_.back();
    const bool summed = own == frame.stored || (!one && sum_of(before_.back(), bytes) == frame.stored);
    const bool follows = salted && summed;
    if (first_invalid_ && follows && after_commit_) return true;
    before_ = {frame.stored, frame.stored};
    if (!first_invalid_ && !follows) {
      first_invalid_ = offset;
      before_.front() = own;  // The next frame chains from either the computed or the stored checksum of this one.
    }
    // The checksum covers the commit flag but not the salts, which may be the corrupt part.
    after_commit_ = frame.commit && (summed || (salted && !frame.may_be_torn()));
    return false;
  }

  // Returns the offset of the first invalid frame, or 0 if the WAL header is invalid.
  const std::optional<std::uint64_t>& first_invalid() const { return first_invalid_; }

 private:
  Sum salts_;
  bool salts_known_ = true;
  std::array<Sum, 2> before_;  // The checksums that the next frame may chain from.
  std::optional<std::uint64_t> first_invalid_;
  bool after_commit_ = false;  // The previous frame ended a transaction.
};

// Collects the committed pages of a WAL whose header is invalid, from the frames that have the same salts as the first
// one.
class CommittedPages {
 public:
  void take(const Frame& frame) {
    if (!salts_) salts_ = frame.salts;
    if (frame.salts != *salts_) {
      ended_ = true;
      return;
    }
    if (ended_) scattered_ = true;
    open_[frame.page] = frame.offset;
    if (!frame.commit) return;
    for (const auto& [page, offset] : open_) last_[page] = offset;
    open_.clear();
  }

  // Frames of an older WAL can only come after those of this one. Returns true if they are interleaved, which means
  // that a frame is corrupt.
  bool scattered() const { return scattered_; }
  // Returns the offset of the newest committed frame of each page.
  const std::map<std::uint32_t, std::uint64_t>& last() const { return last_; }

 private:
  std::optional<Sum> salts_;
  std::map<std::uint32_t, std::uint64_t> open_;  // The frames since the last commit.
  std::map<std::uint32_t, std::uint64_t> last_;
  bool ended_ = false;
  bool scattered_ = false;
};

// Returns true if the database contains every committed page of the WAL. The comparison skips the checksum at the end
// of each page (vfs.h).
Result<bool> is_checkpointed(io::File& log, io::File& database) {
  std::vector<std::byte> bytes(frame_bytes);
  CommittedPages pages;
  for (std::uint64_t offset = header_bytes;; offset += frame_bytes) {
    HANSA_TRY(const std::size_t got, log.read(offset, bytes));
    if (got < frame_bytes) break;
    pages.take(frame_of(bytes, offset));
  }
  if (pages.scattered()) return false;
  std::vector<std::byte> stored(page_size);
  for (const auto& [page, offset] : pages.last()) {
    if (page == 0) return false;
    HANSA_TRY(const std::size_t log_bytes, log.read(offset + frame_header_bytes, Bytes(bytes).first(page_size)));
    HANSA_TRY(const std::size_t database_bytes, database.read(std::uint64_t{page - 1} * page_size, stored));
    if (log_bytes != page_size || database_bytes != page_size) return false;
    if (std::memcmp(bytes.data(), stored.data(), page_size - page_reserve) != 0) return false;
  }
  return true;
}

}  // namespace

Result<LogUse> check_log(io::File& log, io::File& database, const std::string& path) {
  std::vector<std::byte> bytes(frame_bytes);
  HANSA_TRY(const std::size_t head, log.read(0, Bytes(bytes).first(header_bytes)));
  if (head < header_bytes) return LogUse::read;
  if (starts_with_marker(ConstBytes(bytes).first(header_bytes))) return LogUse::empty;
  FrameChain chain(ConstBytes(bytes).first(header_bytes));
  const bool header_valid = !chain.first_invalid();
  for (std::uint64_t offset = header_bytes;; offset += frame_bytes) {
    HANSA_TRY(const std::size_t got, log.read(offset, bytes));
    if (got < frame_bytes) break;
    if (!chain.take(bytes, offset)) continue;
    if (header_valid) return corruption_error(path, *chain.first_invalid());
    HANSA_TRY(const bool copied, is_checkpointed(log, database));
    if (!copied) return corruption_error(path, *chain.first_invalid());
    break;
  }
  return header_valid ? LogUse::read : LogUse::empty;
}

Result<void> empty_log(io::File& log) {
  HANSA_TRY(const std::uint64_t size, log.size());
  if (size >= header_bytes) {
    HANSA_RETURN_IF_ERROR(log.write(0, std::as_bytes(std::span(empty_marker))));
    HANSA_RETURN_IF_ERROR(log.sync());
  }
  HANSA_RETURN_IF_ERROR(log.truncate(0));
  return log.sync();
}

}  // namespace hansa::meta::sqlite
