// The errors with which hooks refuse a request. Their detail "refusedBy" is "policy", "quota" or "lint". The other
// details are those that zot's clients expect.
#pragma once

#include <cstdint>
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
// `explanation` says which quota is exceeded and what to do. The details have "current", "projected" and "limit".
Error quota_refusal(const std::string& explanation, QuotaUse use);
bool is_quota_refusal(const Error& error);

// The details have "missingAnnotations".
Error lint_refusal(const oci::Digest& manifest, const oci::Digest& config, const std::vector<std::string>& missing);

}  // namespace hansa::registry
