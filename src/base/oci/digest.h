// A Digest identifies content as "<algorithm>:<hex hash>" (image-spec, descriptor.md#digests). The `host/api` module
// parses digests once, and all other modules use this type instead of strings. The hash is stored inline, so copies are
// cheap.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"

namespace hansa::oci {

enum class Algorithm : std::uint8_t { sha256, sha384, sha512 };

std::string_view to_string(Algorithm algorithm);
std::size_t hash_size(Algorithm algorithm);  // In bytes.
// Parses an algorithm name. Fails with invalid(digest) if it is unknown.
Result<Algorithm> parse_algorithm(std::string_view text);

class Digest {
 public:
  Digest() = default;  // A placeholder: sha256 with an all-zero hash.
  // Parses "sha256:<64 lower-case hex digits>" or the sha384 or sha512 equivalent. Fails with invalid(digest)
  // otherwise.
  static Result<Digest> parse(std::string_view text);
  // REQUIRES: hash.size() == hash_size(algorithm).
  static Digest of_hash(Algorithm algorithm, ConstBytes hash);
  // Hashes `content`.
  static Digest compute(Algorithm algorithm, ConstBytes content);

  Algorithm algorithm() const { return algorithm_; }
  ConstBytes hash() const { return {hash_.data(), hash_size(algorithm_)}; }
  std::string hex() const;
  std::string text() const;  // "sha256:abc..."

  std::strong_ordering operator<=>(const Digest& other) const = default;
  bool operator==(const Digest& other) const = default;

 private:
  Algorithm algorithm_ = Algorithm::sha256;
  std::array<std::byte, 64> hash_{};
};

// Computes a digest incrementally. Its state must not be persisted, because a power failure can lose bytes that were
// already hashed (H12). Not thread-safe.
class Hasher {
 public:
  explicit Hasher(Algorithm algorithm);
  ~Hasher();
  Hasher(Hasher&&) noexcept;
  Hasher& operator=(Hasher&&) noexcept;
  void update(ConstBytes data);
  // Returns the digest of the data so far. More data may be added afterwards.
  Digest digest() const;
  Algorithm algorithm() const { return algorithm_; }

 private:
  struct State;
  Algorithm algorithm_;
  std::unique_ptr<State> state_;
};

}  // namespace hansa::oci

template <>
struct std::hash<hansa::oci::Digest> {
  std::size_t operator()(const hansa::oci::Digest& digest) const noexcept;
};
