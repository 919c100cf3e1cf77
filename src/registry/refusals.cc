#include "registry/refusals.h"

#include <cstddef>
#include <string_view>
#include <utility>

namespace hansa::registry {
namespace {

constexpr std::string_view lint_advice =
    "the image lacks mandatory annotations; add them to the manifest, or as labels to its configuration:";

}  // namespace

Error policy_refusal(std::string reason) {
  return make_error(ErrorCode::denied, Subject::reference, std::move(reason));
}

bool is_policy_refusal(const Error& error) {
  return error.code == ErrorCode::denied && error.subject == Subject::reference;
}

Error quota_refusal(const std::string& explanation, QuotaUse use) {
  return make_error(ErrorCode::too_large, Subject::repository,
                    explanation + " (current " + std::to_string(use.current) + ", projected " +
                        std::to_string(use.projected) + ", limit " + std::to_string(use.limit) + ")");
}

bool is_quota_refusal(const Error& error) {
  return error.code == ErrorCode::too_large && error.subject == Subject::repository;
}

// The text after the advice has zot's format.
Error lint_refusal(const oci::Digest& manifest, const oci::Digest& config, const std::vector<std::string>& missing) {
  std::string names;
  for (const std::string& name : missing) names += (names.empty() ? "" : " ") + name;
  return make_error(ErrorCode::invalid, Subject::manifest,
                    std::string(lint_advice) + "\nlinter: manifest " + manifest.text() + "\nor config " +
                        config.text() + "\nis missing the next annotations: [" + names + "]");
}

std::map<std::string, std::string> refusal_details(const Error& error) {
  const std::string& text = error.message;
  if (text.starts_with(lint_advice)) return {{"missingAnnotations", text.substr(lint_advice.size())}};
  std::map<std::string, std::string> details;
  if (!is_quota_refusal(error)) return details;
  for (const std::string key : {"current", "projected", "limit"}) {
    const std::size_t at = text.rfind(key + " ");
    if (at == std::string::npos) continue;
    const std::size_t number = at + key.size() + 1;
    details[key] = text.substr(number, text.find_first_of(",)", number) - number);
  }
  return details;
}

}  // namespace hansa::registry
