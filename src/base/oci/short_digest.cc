#include "base/oci/short_digest.h"

#include <fmt/core.h>

#include <iterator>

namespace hansa::oci {

std::string shorten_digest(std::string_view text) {
  return std::string(text.substr(0, text.find(':') + 1 + short_digest_digits));
}

Result<ShortDigest> ShortDigest::parse(std::string_view text) {
  const std::size_t colon = text.find(':');
  const auto algorithm = parse_algorithm(text.substr(0, colon));
  const std::string_view digits = colon == std::string_view::npos ? "" : text.substr(colon + 1);
  if (!algorithm || digits.size() < short_digest_digits || digits.size() > 2 * hash_size(*algorithm) ||
      digits.find_first_not_of("0123456789abcdef") != std::string_view::npos) {
    return make_error(ErrorCode::invalid, Subject::digest,
                      fmt::format("a digest needs its algorithm and at least its first {} digits, as in "
                                  "sha256:4f2a09c1d7e3",
                                  short_digest_digits));
  }
  const std::size_t missing = 2 * hash_size(*algorithm) - digits.size();
  ShortDigest parsed;
  parsed.text_ = text;
  HANSA_TRY(parsed.first_, Digest::parse(parsed.text_ + std::string(missing, '0')));
  HANSA_TRY(parsed.last_, Digest::parse(parsed.text_ + std::string(missing, 'f')));
  return parsed;
}

Result<Digest> ShortDigest::choose(const std::set<Digest>& candidates) const {
  const auto match = candidates.lower_bound(first_);
  const auto end = candidates.upper_bound(last_);
  if (match == end) return make_error(ErrorCode::not_found, Subject::manifest, "no digest begins with " + text_);
  if (std::next(match) == end) return *match;
  return make_error(ErrorCode::invalid, Subject::digest,
                    fmt::format("{} is ambiguous: both {} and {} begin with it; give the whole digest", text_,
                                match->text(), std::next(match)->text()));
}

}  // namespace hansa::oci
