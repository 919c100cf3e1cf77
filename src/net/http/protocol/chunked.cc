#include "net/http/protocol/chunked.h"

#include <algorithm>

#include "base/assert.h"
#include "net/http/protocol/text.h"

namespace hansa::http {
namespace {

constexpr std::uint64_t free_line_bytes = 16;  // Bytes per size line that do not count as overhead.
constexpr std::size_t max_size_digits = 15;    // Limits sizes to 2^60 - 1, so that sums cannot overflow.

Error malformed_chunk(std::string what) {
  return make_error(ErrorCode::invalid, Subject::request, "the chunked body is malformed: " + std::move(what));
}

bool is_control(char c) {
  return (static_cast<unsigned char>(c) < 0x20 && c != '\t') || c == 0x7f;
}

}  // namespace

void ChunkDecoder::consume_data(std::uint64_t bytes) {
  HANSA_ASSERT(bytes <= data_left_, "more data was taken than the chunk holds");
  data_left_ -= bytes;
  if (data_left_ == 0) state_ = State::data_cr;
}

Result<std::size_t> ChunkDecoder::take_framing(std::string_view in) {
  std::size_t used = 0;
  while (used < in.size() && state_ != State::data && state_ != State::finished) {
    HANSA_RETURN_IF_ERROR(take(in[used]));
    ++used;
  }
  return used;
}

Result<void> ChunkDecoder::take_size(char c) {
  const int digit = hex_value(c);
  if (digit >= 0) {
    if (++digits_ > max_size_digits) return malformed_chunk("a chunk size has too many digits");
    size_ = size_ * 16 + static_cast<std::uint64_t>(digit);
    return {};
  }
  if (digits_ == 0) return malformed_chunk("a chunk size must begin with a hexadecimal digit");
  if (c == '\r') {
    state_ = State::size_lf;
  } else if (c == ';') {
    state_ = State::extension;
  } else if (c == ' ' || c == '\t') {
    state_ = State::before_extension;
  } else {
    return malformed_chunk("a chunk size contains a character that is not a hexadecimal digit");
  }
  return {};
}

Result<void> ChunkDecoder::end_size_line() {
  const std::uint64_t free = free_line_bytes + 2 * size_;
  overhead_ += line_bytes_;
  overhead_ -= std::min(overhead_, free);
  if (overhead_ > max_chunk_overhead) return malformed_chunk("its chunk sizes and extensions outweigh its data");
  data_left_ = size_;
  state_ = size_ == 0 ? State::trailer : State::data;
  size_ = 0;
  digits_ = 0;
  line_bytes_ = 0;
  return {};
}

Result<void> ChunkDecoder::take(char c) {
  switch (state_) {
    case State::size:
      if (++line_bytes_ > max_chunk_line) return malformed_chunk("a chunk size line is too long");
      return take_size(c);
    // Whitespace is allowed only before an extension. Parsers disagree on the size if anything else follows.
    case State::before_extension:
      if (++line_bytes_ > max_chunk_line) return malformed_chunk("a chunk size line is too long");
      if (c == ';') {
        state_ = State::extension;
      } else if (c != ' ' && c != '\t') {
        return malformed_chunk("a space after a chunk size that no extension follows");
      }
      return {};
    case State::extension:
      if (++line_bytes_ > max_chunk_line) return malformed_chunk("a chunk extension is too long");
      if (c == '\r') {
        state_ = State::size_lf;
      } else if (is_control(c)) {
        return malformed_chunk("a control character in a chunk extension");
      }
      return {};
    case State::size_lf:
      if (c != '\n') return malformed_chunk("a chunk size line must end in CR LF");
      return end_size_line();
    case State::data_cr:
      if (c != '\r') return malformed_chunk("chunk data is longer than its declared size");
      state_ = State::data_lf;
      return {};
    case State::data_lf:
      if (c != '\n') return malformed_chunk("chunk data must end in CR LF");
      state_ = State::size;
      return {};
    case State::trailer:
    case State::trailer_in:
      if (++line_bytes_ > max_trailer_bytes) return malformed_chunk("the trailer fields are too large");
      if (c == '\r') {
        state_ = state_ == State::trailer ? State::last_lf : State::trailer_lf;
      } else if (is_control(c)) {
        return malformed_chunk("a control character in a trailer field");
      } else {
        state_ = State::trailer_in;
      }
      return {};
    case State::trailer_lf:
      if (c != '\n') return malformed_chunk("a trailer field must end in CR LF");
      state_ = State::trailer;
      return {};
    case State::last_lf:
      if (c != '\n') return malformed_chunk("the body must end in CR LF");
      state_ = State::finished;
      return {};
    case State::data:
    case State::finished: break;
  }
  HANSA_ASSERT(false, "framing is taken only between chunks");
}

}  // namespace hansa::http
