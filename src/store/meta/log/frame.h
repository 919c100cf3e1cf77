// The binary encoding of everything that the store writes. Numbers are big-endian, and a string is preceded by its
// 32-bit length. Every item is a frame, whose layout is the same in all formats:
//
//   "HNSA" | kind (8 bits) | format (32 bits) | cluster id (string) | payload | SHA-256 of all preceding bytes
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"

namespace hansa::meta::log {

class Encoder {
 public:
  Encoder& u8(std::uint8_t value) { return number(value, 1); }
  Encoder& u32(std::uint32_t value) { return number(value, 4); }
  Encoder& u64(std::uint64_t value) { return number(value, 8); }
  Encoder& count(std::size_t value) { return u32(static_cast<std::uint32_t>(value)); }
  Encoder& text(std::string_view value) { return count(value.size()).raw(value); }
  Encoder& raw(std::string_view value) {
    bytes_ += value;
    return *this;
  }
  std::size_t size() const { return bytes_.size(); }
  std::string take() { return std::move(bytes_); }

 private:
  Encoder& number(std::uint64_t value, int bytes);
  std::string bytes_;
};

// After a read beyond the end, all reads return zero or empty values, so the caller checks only once with finished().
class Decoder {
 public:
  explicit Decoder(std::string_view bytes) : rest_(bytes) {}
  std::uint8_t u8() { return static_cast<std::uint8_t>(number(1)); }
  std::uint32_t u32() { return static_cast<std::uint32_t>(number(4)); }
  std::uint64_t u64() { return number(8); }
  std::string_view view() { return raw(u32()); }
  std::string text() { return std::string(view()); }
  std::string_view raw(std::size_t size);
  std::string_view rest() { return raw(rest_.size()); }
  // Reads a count and calls `read_one` that often, but not after a failure.
  template <class F>
  void repeat(F read_one) {
    for (std::uint32_t left = u32(); left > 0 && !failed_; --left) read_one();
  }
  void fail() { failed_ = true; }
  bool has_more() const { return !failed_ && !rest_.empty(); }
  bool finished() const { return !failed_ && rest_.empty(); }

 private:
  std::uint64_t number(std::size_t bytes);
  std::string_view rest_;
  bool failed_ = false;
};

enum class FrameKind : std::uint8_t { entry = 1, trim_point = 2, state = 3, manifest = 4, part = 5 };

struct Frame {
  std::uint32_t format = 0;
  std::string_view payload;
};

std::string encode_frame(FrameKind kind, std::uint32_t format, std::string_view cluster_id, std::string_view payload);
// Fails with ErrorCode::corrupt if the frame is damaged, of another kind or of another cluster, and with unsupported if
// its format is too new.
Result<Frame> decode_frame(std::string_view bytes, FrameKind kind, std::string_view cluster_id);
// Returns the raw checksum of a valid frame, which also identifies it.
std::string frame_hash(std::string_view bytes);

Error malformed_error();  // For a valid frame whose payload cannot be decoded.
Error newer_format_error(std::uint32_t format);

}  // namespace hansa::meta::log
