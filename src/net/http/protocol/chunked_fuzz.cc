// Checks that chunked decoding does not depend on how the input is split.
#include <cstdint>
#include <string>

#include "base/assert.h"
#include "net/http/protocol/chunked.h"

namespace {

// Decodes `in` in pieces of `step` bytes. The result starts with "!" if the input is rejected.
std::string decode(std::string_view in, std::size_t step) {
  hansa::http::ChunkDecoder decoder;
  std::string out;
  while (!in.empty() && !decoder.finished()) {
    std::string_view piece = in.substr(0, step);
    if (decoder.data_left() > 0) {
      piece = piece.substr(0, decoder.data_left());
      out += piece;
      decoder.consume_data(piece.size());
      in.remove_prefix(piece.size());
      continue;
    }
    const auto taken = decoder.take_framing(piece);
    if (!taken) return "!" + out;
    HANSA_ASSERT(*taken <= piece.size(), "the decoder must not consume more than its input");
    in.remove_prefix(*taken);
  }
  return out;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  HANSA_ASSERT(decode(text, 1) == decode(text, size + 1), "the result must not depend on how the input is split");
  return 0;
}
