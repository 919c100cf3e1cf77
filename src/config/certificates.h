// Reads http.auth.mtls.
#pragma once

#include "auth/certificate_settings.h"
#include "config/reader.h"

namespace hansa::config {

// `verified` tells whether the listener verifies client certificates.
auth::CertificateSettings read_certificate_settings(const Reader& in, bool verified, Problems& problems);

}  // namespace hansa::config
