// A ShortDigest is the beginning of a digest, such as "sha256:4f2a09c1d7e3". Commands print this form, so the admin API
// accepts it. The distribution API never does. A whole digest is a ShortDigest too.
//
// Thread safety: objects are immutable, and the functions are pure.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>

#include "base/oci/digest.h"

namespace hansa::oci {

inline constexpr std::size_t short_digest_digits = 12;  // The number that is printed, and the least that is accepted.

// Returns the algorithm and the first digits of the text of a digest.
std::string shorten_digest(std::string_view text);

class ShortDigest {
 public:
  // Fails with ErrorCode::invalid.
  static Result<ShortDigest> parse(std::string_view text);

  const std::string& text() const { return text_; }
  // The lowest and the highest digest that begin with the text.
  const Digest& first() const { return first_; }
  const Digest& last() const { return last_; }
  bool is_whole() const { return first_ == last_; }
  bool matches(const Digest& digest) const { return first_ <= digest && digest <= last_; }

  // Returns the one candidate that matches. Fails with ErrorCode::not_found if none does, and with ErrorCode::invalid
  // if several do. That error names two of them, so pass only digests that the client may see.
  Result<Digest> choose(const std::set<Digest>& candidates) const;

 private:
  std::string text_;
  Digest first_;
  Digest last_;
};

}  // namespace hansa::oci
