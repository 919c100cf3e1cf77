// Decodes the framing of a chunked body (RFC 9112, 7.1) without performing I/O. Chunk data does not pass through the
// decoder. The caller moves it directly from the socket to its destination:
//
//   while (!decoder.finished()) {
//     if (decoder.data_left() == 0) consumed = decoder.take_framing(buffered);  // Size lines, CRLFs, trailers.
//     else decoder.consume_data(n);  // After moving n <= data_left() bytes.
//   }
//
// The decoder is strict. Every line must end in CRLF, and sizes must be plain hexadecimal. Extensions and trailers are
// limited in size and discarded.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/result.h"

namespace hansa::http {

inline constexpr std::size_t max_chunk_line = 1024;         // Bytes of a size line, including extensions.
inline constexpr std::size_t max_trailer_bytes = 8 * 1024;  // Bytes of all trailer fields.
// Limits the bytes that a body's size lines may use beyond a few bytes each plus twice the data. Body limits count only
// data, so without this each data byte could carry a kilobyte of extensions.
inline constexpr std::uint64_t max_chunk_overhead = 16 * 1024;

class ChunkDecoder {
 public:
  // Consumes framing bytes from the front of `in`, stopping at chunk data or the end of the body, and returns their
  // count. Fails with ErrorCode::invalid on malformed framing. REQUIRES: data_left() == 0 and !finished().
  Result<std::size_t> take_framing(std::string_view in);
  std::uint64_t data_left() const { return data_left_; }
  // Records that the caller has moved `bytes` of chunk data.
  void consume_data(std::uint64_t bytes);
  bool finished() const { return state_ == State::finished; }

 private:
  enum class State : std::uint8_t {
    size,  // In the hexadecimal size.
    before_extension,
    extension,  // In an extension, which ends at CR.
    size_lf,    // Expecting the LF of the size line.
    data,       // Expecting data_left_ bytes of data.
    data_cr,    // Expecting the CRLF after the data.
    data_lf,
    trailer,     // At the start of a trailer line.
    trailer_in,  // Inside a trailer line.
    trailer_lf,
    last_lf,  // Expecting the LF of the final empty line.
    finished,
  };
  Result<void> take(char c);
  Result<void> take_size(char c);
  Result<void> end_size_line();

  State state_ = State::size;
  std::uint64_t size_ = 0;
  std::uint64_t data_left_ = 0;
  std::size_t digits_ = 0;
  std::size_t line_bytes_ = 0;
  std::uint64_t overhead_ = 0;
};

}  // namespace hansa::http
