#include "net/http/transport/peer_certificate.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <array>
#include <cstddef>
#include <string>
#include <string_view>

namespace hansa::http {
namespace {

std::string utf8_of(const ASN1_STRING* value) {
  unsigned char* text = nullptr;
  const int length = ASN1_STRING_to_UTF8(&text, value);
  if (length < 0) return {};
  std::string out(reinterpret_cast<const char*>(text), static_cast<std::size_t>(length));
  OPENSSL_free(text);
  return out;
}

// Uses the last common name, as zot does. Directory services put container names before it.
std::string common_name_of(const X509_NAME* subject) {
  int index = -1;
  for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;) index = at;
  return index < 0 ? std::string() : utf8_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
}

// Escapes an attribute value (RFC 2253, section 2.4).
std::string escaped_attribute(std::string_view value) {
  std::string out;
  for (std::size_t i = 0; i < value.size(); ++i) {
    const char c = value[i];
    const bool at_edge = (c == ' ' && (i == 0 || i + 1 == value.size())) || (c == '#' && i == 0);
    if (at_edge || std::string_view(",+\"\\<>;").contains(c)) out += '\\';
    out += c;
  }
  return out;
}

struct NamedAttribute {
  int nid;
  std::string_view name;
};
constexpr std::array<NamedAttribute, 9> named_attributes = {{{NID_serialNumber, "SERIALNUMBER"},
                                                             {NID_commonName, "CN"},
                                                             {NID_organizationalUnitName, "OU"},
                                                             {NID_organizationName, "O"},
                                                             {NID_postalCode, "POSTALCODE"},
                                                             {NID_streetAddress, "STREET"},
                                                             {NID_localityName, "L"},
                                                             {NID_stateOrProvinceName, "ST"},
                                                             {NID_countryName, "C"}}};

// Policies that were written for zot name subjects as Go prints them: the named attributes in the order above, whatever
// their order in the certificate, and then the others in reverse order, by their numeric identifiers.
std::string distinguished_name_of(const X509_NAME* subject) {
  std::array<std::string, named_attributes.size()> named;
  std::string others;
  for (int at = 0; at < X509_NAME_entry_count(subject); ++at) {
    const X509_NAME_ENTRY* entry = X509_NAME_get_entry(subject, at);
    const ASN1_OBJECT* type = X509_NAME_ENTRY_get_object(entry);
    const std::string value = escaped_attribute(utf8_of(X509_NAME_ENTRY_get_data(entry)));
    std::size_t i = 0;
    while (i < named.size() && named_attributes[i].nid != OBJ_obj2nid(type)) ++i;
    if (i < named.size()) {
      named[i] += (named[i].empty() ? "," : "+") + std::string(named_attributes[i].name) + "=" + value;
    } else {
      std::array<char, 128> identifier{};
      OBJ_obj2txt(identifier.data(), static_cast<int>(identifier.size()), type, 1);
      others.insert(0, "," + std::string(identifier.data()) + "=" + value);
    }
  }
  std::string name;
  for (const auto& part : named) name += part;
  return (name + others).erase(0, 1);
}

void add_alternative_names(const X509* certificate, ClientCertificate& out) {
  auto* names = static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names, i);
    if (name->type == GEN_URI) out.uris.push_back(utf8_of(name->d.ia5));
    if (name->type == GEN_DNS) out.dns_names.push_back(utf8_of(name->d.ia5));
    if (name->type == GEN_EMAIL) out.emails.push_back(utf8_of(name->d.ia5));
  }
  GENERAL_NAMES_free(names);
}

}  // namespace

std::shared_ptr<const ClientCertificate> verified_client_certificate(const ssl_st* session) {
  const X509* certificate = SSL_get0_peer_certificate(session);
  if (certificate == nullptr || SSL_get_verify_result(session) != X509_V_OK) return nullptr;
  const X509_NAME* subject = X509_get_subject_name(certificate);
  auto out = std::make_shared<ClientCertificate>();
  out->common_name = common_name_of(subject);
  out->subject = distinguished_name_of(subject);
  add_alternative_names(certificate, *out);
  return out;
}

}  // namespace hansa::http
