// A TlsContext holds the certificate, key and trusted CAs of a server or client. It is immutable. A reload creates a
// new context, and existing connections keep the old one.
//
// It allows TLS 1.2 and 1.3 with forward-secret AEAD ciphers and ALPN "http/1.1", without renegotiation or compression.
// Kernel TLS is used where available.
#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "net/http/server/server.h"

struct ssl_ctx_st;
struct ssl_st;

namespace hansa::http {

// Paths of a client's PEM files.
struct ClientTls {
  std::string ca;           // The CAs that may sign the server's certificate.
  std::string certificate;  // The client's certificate chain. If empty, it presents none.
  std::string key;
  // Which server certificates are accepted: those signed by `ca`, those that the operating system trusts, or all.
  // any_issuer accepts all that have the right name and validity period, which does not authenticate the server.
  enum class Trust : std::uint8_t { ca_file, system, any, any_issuer } trust = Trust::ca_file;
};

class TlsContext {
 public:
  // Creates a server context. Blocks. Fails with Subject::config if a file is unreadable or not PEM, or if the key does
  // not match the certificate.
  static Result<std::shared_ptr<TlsContext>> load(const TlsFiles& files);
  // Like load(), for a client.
  static Result<std::shared_ptr<TlsContext>> load_client(const ClientTls& files);
  // Creates a client context that trusts only the CA whose DER form has the SHA-256 `ca_sha256` (lower-case
  // hexadecimal). The server must include that CA in its chain. The server's name is not checked.
  static Result<std::shared_ptr<TlsContext>> pinned_client(const std::string& ca_sha256);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  // Creates a session on `descriptor`, which the caller frees with SSL_free. For a client, `identity` is the host name
  // or IP address that the server's certificate must match.
  Result<ssl_st*> open(int descriptor, const std::string& identity = {}) const;
  // Returns true if this server context trusts the client certificate of a session from an earlier context.
  bool trusts_client_of(const ssl_st* session) const;

 private:
  TlsContext(ssl_ctx_st* context, bool client) : context_(context), client_(client) {}
  static Result<std::shared_ptr<TlsContext>> make_client();
  ssl_ctx_st* context_;
  bool client_;
  std::string pinned_;  // The raw SHA-256 of the pinned CA. OpenSSL's verify callback reads it.
};

// Helpers shared by tls.cc and tls_client.cc.
Result<void> harden_tls(ssl_ctx_st* context);
Result<void> check_tls_file(std::string_view what, const std::string& path);
Error bad_tls_file(std::string_view what, const std::string& path, std::string problem);
// Trusts every certificate in the file, including intermediate CAs, because sites often list only their issuing CA.
bool trust_tls_file(ssl_ctx_st* context, const std::string& path);
Result<void> use_tls_identity(ssl_ctx_st* context, const std::string& certificate, const std::string& key);

// Returns the oldest entry of this thread's OpenSSL error queue as text, and clears the queue.
std::string tls_error();

}  // namespace hansa::http
