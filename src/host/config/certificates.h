// Reads http.auth.mtls.
#pragma once

#include "host/config/reader.h"
#include "registry/auth/certificate_settings.h"

namespace hansa::config {

// `verified` tells whether the listener verifies client certificates.
auth::CertificateSettings read_certificate_settings(const Reader& in, bool verified, Problems& problems);

}  // namespace hansa::config
