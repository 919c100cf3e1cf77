// Test certificates in a temporary directory.
#pragma once

#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <unistd.h>

#include <array>
#include <memory>
#include <string>

#include "base/bytes.h"
#include "net/http/server/server.h"

namespace hansa::http::test {

struct Free {
  void operator()(EVP_PKEY* p) const { EVP_PKEY_free(p); }
  void operator()(X509* p) const { X509_free(p); }
  void operator()(SSL_CTX* p) const { SSL_CTX_free(p); }
  void operator()(SSL* p) const { SSL_free(p); }
  void operator()(BIO* p) const { BIO_free(p); }
};
using Key = std::unique_ptr<EVP_PKEY, Free>;
using Certificate = std::unique_ptr<X509, Free>;

// A CA certificate and its key. It is self-signed unless `issuer` is given.
struct Identity {
  Key key{EVP_EC_gen("P-256")};
  Certificate certificate{X509_new()};

  explicit Identity(const std::string& name, const Identity* issuer = nullptr) {
    constexpr long one_day = 24L * 3600;
    X509_set_version(certificate.get(), 2);
    ASN1_INTEGER_set(X509_get_serialNumber(certificate.get()), 1);
    X509_gmtime_adj(X509_getm_notBefore(certificate.get()), -one_day);
    X509_gmtime_adj(X509_getm_notAfter(certificate.get()), one_day);
    X509_NAME* subject = X509_get_subject_name(certificate.get());
    X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC, reinterpret_cast<const unsigned char*>(name.c_str()), -1,
                               -1, 0);
    X509_set_issuer_name(certificate.get(),
                         issuer == nullptr ? subject : X509_get_subject_name(issuer->certificate.get()));
    X509_set_pubkey(certificate.get(), key.get());
    BASIC_CONSTRAINTS* constraints = BASIC_CONSTRAINTS_new();
    constraints->ca = 0xFF;  // DER's "true"
    X509_add1_ext_i2d(certificate.get(), NID_basic_constraints, constraints, 1, X509V3_ADD_DEFAULT);
    BASIC_CONSTRAINTS_free(constraints);
    X509_sign(certificate.get(), issuer == nullptr ? key.get() : issuer->key.get(), EVP_sha256());
  }
  // Returns the SHA-256 of the certificate in hexadecimal.
  std::string fingerprint() const {
    std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
    unsigned length = 0;
    X509_digest(certificate.get(), EVP_sha256(), hash.data(), &length);
    return hex_encode({reinterpret_cast<const std::byte*>(hash.data()), length});
  }
  void write(const std::string& certificate_path, const std::string& key_path) const {
    const std::unique_ptr<BIO, Free> certificate_file(BIO_new_file(certificate_path.c_str(), "w"));
    PEM_write_bio_X509(certificate_file.get(), certificate.get());
    const std::unique_ptr<BIO, Free> key_file(BIO_new_file(key_path.c_str(), "w"));
    PEM_write_bio_PrivateKey(key_file.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  }
};

struct Directory {
  Directory() {
    char name[] = "/tmp/hansa_tls_XXXXXX";
    path = ::mkdtemp(name);
  }
  ~Directory() {
    for (const char* file : {"cert.pem", "key.pem", "alice.pem", "alice.key", "other.key", "content"}) {
      ::unlink((path + "/" + file).c_str());
    }
    ::rmdir(path.c_str());
  }
  std::string operator/(const std::string& file) const { return path + "/" + file; }
  std::string path;
};

struct TlsDirectory {
  Directory directory;
  Identity identity{"first.example"};
  TlsFiles files{directory / "cert.pem", directory / "key.pem", ""};

  TlsDirectory() { identity.write(files.certificate, files.key); }
};

}  // namespace hansa::http::test
