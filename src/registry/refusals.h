// The errors with which hooks refuse a request, and what the API reads from them. An Error has only a message, so the
// values that zot's clients expect in an error's "detail" are written into the message and read back here.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/oci/digest.h"

namespace hansa::registry {

// A refusal that no permission would lift, so that the client must see `reason` and not a request to log in.
Error policy_refusal(std::string reason);
bool is_policy_refusal(const Error& error);

struct QuotaUse {
  std::uint64_t current = 0;
  std::uint64_t projected = 0;
  std::uint64_t limit = 0;
};
// `explanation` says which quota is exceeded and what to do.
Error quota_refusal(const std::string& explanation, QuotaUse use);
bool is_quota_refusal(const Error& error);

Error lint_refusal(const oci::Digest& manifest, const oci::Digest& config, const std::vector<std::string>& missing);

// Returns "current", "projected" and "limit" of a quota refusal, "missingAnnotations" of a lint refusal, and nothing
// for any other error.
std::map<std::string, std::string> refusal_details(const Error& error);

}  // namespace hansa::registry
