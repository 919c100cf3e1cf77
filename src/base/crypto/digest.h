// Hashes of bytes in memory. The results are raw bytes, unless a name says otherwise.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/bytes.h"

namespace hansa::crypto {

std::string sha256(std::string_view bytes);
std::string sha256_hex(std::string_view bytes);  // In lower-case hexadecimal.
// MD5 detects transmission errors in the protocols that prescribe it. It gives no security.
std::string md5(std::string_view bytes);

// Incremental SHA-256, for input that arrives in pieces. Not thread-safe.

inline constexpr std::size_t sha256_bytes = 32;

class Sha256 {
 public:
  Sha256();
  ~Sha256();
  Sha256(const Sha256&) = delete;
  Sha256& operator=(const Sha256&) = delete;
  void add(ConstBytes bytes);
  std::string finish();  // Returns the raw 32-byte hash. Do not call add() afterwards.

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace hansa::crypto
