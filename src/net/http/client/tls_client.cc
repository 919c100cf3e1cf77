// The client side of tls.h.
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <array>

#include "net/http/protocol/text.h"
#include "net/http/transport/tls.h"

namespace hansa::http {
namespace {

constexpr unsigned char wanted_protocols[] = "\x08http/1.1";
constexpr std::size_t sha256_bytes = 32;

std::string fingerprint(const X509* certificate) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
  unsigned length = 0;
  if (X509_digest(certificate, EVP_sha256(), hash.data(), &length) != 1) return {};
  return {reinterpret_cast<const char*>(hash.data()), length};
}

// Verifies the chain, trusting only the certificate in it that has the expected fingerprint.
int verify_pinned(X509_STORE_CTX* chain, void* expected) {
  const auto& wanted = *static_cast<const std::string*>(expected);
  STACK_OF(X509)* sent = X509_STORE_CTX_get0_untrusted(chain);
  for (int i = 0; i < sk_X509_num(sent); ++i) {
    X509* candidate = sk_X509_value(sent, i);
    if (fingerprint(candidate) != wanted) continue;
    STACK_OF(X509)* trusted = sk_X509_new_null();
    sk_X509_push(trusted, candidate);
    X509_STORE_CTX_set0_trusted_stack(chain, trusted);
    X509_STORE_CTX_set_flags(chain, X509_V_FLAG_PARTIAL_CHAIN);  // It may be the server's own certificate.
    const int result = X509_verify_cert(chain);
    sk_X509_free(trusted);
    return result;
  }
  X509_STORE_CTX_set_error(chain, X509_V_ERR_CERT_UNTRUSTED);
  return 0;
}

// Ignores every verification error except a wrong name or validity period of the server's own certificate.
int verify_without_issuer(int valid, X509_STORE_CTX* chain) {
  if (valid == 1) return 1;
  const int error = X509_STORE_CTX_get_error(chain);
  const bool wrong_name = error == X509_V_ERR_HOSTNAME_MISMATCH || error == X509_V_ERR_IP_ADDRESS_MISMATCH;
  const bool wrong_time = error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID;
  if (wrong_name || (wrong_time && X509_STORE_CTX_get_error_depth(chain) == 0)) return 0;
  X509_STORE_CTX_set_error(chain, X509_V_OK);
  return 1;
}

}  // namespace

Result<std::shared_ptr<TlsContext>> TlsContext::make_client() {
  SSL_CTX* raw = SSL_CTX_new(TLS_client_method());
  if (raw == nullptr) return make_error(ErrorCode::internal, "TLS cannot be set up: " + tls_error());
  std::shared_ptr<TlsContext> context(new TlsContext(raw, true));
  HANSA_RETURN_IF_ERROR(harden_tls(raw));
  if (SSL_CTX_set_alpn_protos(raw, wanted_protocols, sizeof wanted_protocols - 1) != 0) {
    return make_error(ErrorCode::internal, "TLS cannot be set up: " + tls_error());
  }
  SSL_CTX_set_verify(raw, SSL_VERIFY_PEER, nullptr);
  return context;
}

Result<std::shared_ptr<TlsContext>> TlsContext::load_client(const ClientTls& files) {
  HANSA_TRY(auto context, make_client());
  if (files.trust == ClientTls::Trust::any) {
    SSL_CTX_set_verify(context->context_, SSL_VERIFY_NONE, nullptr);
  } else if (files.trust == ClientTls::Trust::system) {
    if (SSL_CTX_set_default_verify_paths(context->context_) != 1) {
      return make_error(ErrorCode::io, "the system's CA certificates cannot be loaded: " + tls_error());
    }
    // Also trust a server certificate or an intermediate CA that is itself in the store, as Go programs do.
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context->context_), X509_V_FLAG_PARTIAL_CHAIN);
  } else if (files.trust == ClientTls::Trust::any_issuer) {
    SSL_CTX_set_verify(context->context_, SSL_VERIFY_PEER, verify_without_issuer);
  } else {
    HANSA_RETURN_IF_ERROR(check_tls_file("CA", files.ca));
    if (!trust_tls_file(context->context_, files.ca)) {
      return bad_tls_file("CA", files.ca, "holds no PEM certificate that can be used: " + tls_error());
    }
  }
  if (!files.certificate.empty())
    HANSA_RETURN_IF_ERROR(use_tls_identity(context->context_, files.certificate, files.key));
  return context;
}

Result<std::shared_ptr<TlsContext>> TlsContext::pinned_client(const std::string& ca_sha256) {
  HANSA_TRY(auto context, make_client());
  if (ca_sha256.size() != 2 * sha256_bytes) {
    return make_error(ErrorCode::invalid, Subject::config, "a CA fingerprint must have 64 hexadecimal digits");
  }
  for (std::size_t i = 0; i < ca_sha256.size(); i += 2) {
    const int high = hex_value(ca_sha256[i]);
    const int low = hex_value(ca_sha256[i + 1]);
    if (high < 0 || low < 0) {
      return make_error(ErrorCode::invalid, Subject::config, "the CA fingerprint is not hexadecimal");
    }
    context->pinned_ += static_cast<char>(high * 16 + low);
  }
  SSL_CTX_set_cert_verify_callback(context->context_, verify_pinned, &context->pinned_);
  return context;
}

}  // namespace hansa::http
