#include "registry/refusals.h"

#include <utility>

#include "base/strings.h"

namespace hansa::registry {

Error policy_refusal(std::string reason) {
  return make_error(ErrorCode::denied, Subject::reference, std::move(reason)).with_details({{"refusedBy", "policy"}});
}

bool is_policy_refusal(const Error& error) {
  return error.code == ErrorCode::denied && error.subject == Subject::reference;
}

Error quota_refusal(const std::string& explanation, QuotaUse use) {
  const std::string current = std::to_string(use.current);
  const std::string projected = std::to_string(use.projected);
  const std::string limit = std::to_string(use.limit);
  return make_error(ErrorCode::too_large, Subject::repository,
                    explanation + " (current " + current + ", projected " + projected + ", limit " + limit + ")")
      .with_details({{"refusedBy", "quota"}, {"current", current}, {"projected", projected}, {"limit", limit}});
}

bool is_quota_refusal(const Error& error) {
  return error.code == ErrorCode::too_large && error.subject == Subject::repository;
}

Error lint_refusal(const oci::Digest& manifest, const oci::Digest& config, const std::vector<std::string>& missing) {
  const std::string names = strings::join(missing, " ");
  // This text has zot's format.
  const std::string report = "\nlinter: manifest " + manifest.text() + "\nor config " + config.text() +
                             "\nis missing the next annotations: [" + names + "]";
  return make_error(
             ErrorCode::invalid, Subject::manifest,
             "the image lacks mandatory annotations; add them to the manifest, or as labels to its configuration:" +
                 report)
      .with_details({{"refusedBy", "lint"}, {"missingAnnotations", report}});
}

}  // namespace hansa::registry
