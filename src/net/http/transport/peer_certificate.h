// Reads the names in the certificate of a TLS client.
#pragma once

#include <memory>

#include "base/client_certificate.h"

struct ssl_st;

namespace hansa::http {

// Returns null if the client sent no certificate, or if it was not verified.
std::shared_ptr<const ClientCertificate> verified_client_certificate(const ssl_st* session);

}  // namespace hansa::http
