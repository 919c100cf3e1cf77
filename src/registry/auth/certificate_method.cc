#include "registry/auth/certificate_method.h"

#include <re2/re2.h>

#include <utility>

#include "base/bytes.h"

namespace hansa::auth {
namespace {

std::string name_at(const std::vector<std::string>& names, std::size_t index) {
  return index < names.size() ? names[index] : std::string();
}

class CertificateMethod final : public AuthMethod {
 public:
  explicit CertificateMethod(CertificateSettings settings)
      : settings_(std::move(settings)), uri_pattern_(settings_.uri_pattern, RE2::Quiet) {}

  const RE2& uri_pattern() const { return uri_pattern_; }

  io::Task<Verdict> authenticate(const Credentials& credentials) override {
    if (!credentials.certificate) co_return std::nullopt;
    for (const CertificateAttribute attribute : settings_.attributes) {
      std::string name = value_of(*credentials.certificate, attribute);
      if (name.empty() || !is_utf8(name)) continue;
      co_return Login{.identity = {.user = std::move(name), .groups = {}, .method = Method::certificate}};
    }
    co_return std::nullopt;
  }

 private:
  std::string value_of(const ClientCertificate& certificate, CertificateAttribute attribute) const {
    switch (attribute) {
      case CertificateAttribute::common_name: return certificate.common_name;
      case CertificateAttribute::subject: return certificate.subject;
      case CertificateAttribute::uri: return name_in(name_at(certificate.uris, settings_.uri_index));
      case CertificateAttribute::dns_name: return name_at(certificate.dns_names, settings_.dns_index);
      case CertificateAttribute::email: return name_at(certificate.emails, settings_.email_index);
    }
    return {};
  }

  std::string name_in(std::string uri) const {
    if (settings_.uri_pattern.empty()) return uri;
    std::string name;
    return RE2::PartialMatch(uri, uri_pattern_, &name) ? name : std::string();
  }

  const CertificateSettings settings_;
  const RE2 uri_pattern_;
};

}  // namespace

Result<std::shared_ptr<AuthMethod>> make_certificate_method(CertificateSettings settings) {
  auto method = std::make_shared<CertificateMethod>(std::move(settings));
  const RE2& pattern = method->uri_pattern();
  if (!pattern.ok()) {
    return make_error(ErrorCode::invalid, Subject::config, "is not a regular expression: " + pattern.error());
  }
  if (!pattern.pattern().empty() && pattern.NumberOfCapturingGroups() == 0) {
    return make_error(ErrorCode::invalid, Subject::config, "has no group; put the user name in parentheses");
  }
  return method;
}

}  // namespace hansa::auth
