// Authenticates a caller by its client certificate, which the TLS handshake has verified.
#pragma once

#include <memory>

#include "base/result.h"
#include "registry/auth/certificate_settings.h"
#include "registry/auth/method.h"

namespace hansa::auth {

// A certificate without any of the configured attributes counts as no certificate. Fails with invalid(config) if the
// URI pattern is malformed or has no group.
Result<std::shared_ptr<AuthMethod>> make_certificate_method(CertificateSettings settings);

}  // namespace hansa::auth
