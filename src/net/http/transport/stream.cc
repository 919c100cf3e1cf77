#include "net/http/transport/stream.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/sendfile.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "base/client_certificate.h"
#include "net/http/transport/send_queue.h"
#include "net/http/transport/tls_writer.h"

namespace hansa::http {
namespace {

// Reads the names in the certificate of a TLS client.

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

// Returns null if the client sent no certificate, or if it was not verified.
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

constexpr std::size_t discard_at_once = 1 << 20;

// Converts the result of a system call to a Step. `blocked` is the kind to report for EAGAIN.
Step system_step(ssize_t result, Step::Kind blocked) {
  if (result > 0) return {.kind = Step::Kind::moved, .bytes = static_cast<std::size_t>(result)};
  if (result == 0) return {.kind = Step::Kind::end};
  if (errno == EAGAIN || errno == EWOULDBLOCK) return {.kind = blocked};
  return {.kind = Step::Kind::failed, .error = errno};
}

template <class Call>
ssize_t retried(Call call) {
  for (;;) {
    const ssize_t result = call();
    if (result >= 0 || errno != EINTR) return result;
  }
}

}  // namespace

Stream::~Stream() {
  SSL_free(session_);
}

Result<void> Stream::start_tls(std::shared_ptr<TlsContext> context, const std::string& identity) {
  context_ = std::move(context);
  HANSA_TRY(session_, context_->open(socket_.descriptor(), identity));
  return {};
}

void Stream::adopt_tls(TlsSession tls) {
  context_ = std::move(tls.context);
  session_ = tls.session;
}

Step Stream::tls_step(int result) {
  switch (SSL_get_error(session_, result)) {
    case SSL_ERROR_WANT_READ: return {.kind = Step::Kind::want_read};
    case SSL_ERROR_WANT_WRITE: return {.kind = Step::Kind::want_write};
    case SSL_ERROR_ZERO_RETURN: return {.kind = Step::Kind::end};
    case SSL_ERROR_SYSCALL: broken_ = true; return {.kind = Step::Kind::failed, .error = errno};
    default: broken_ = true; return {.kind = Step::Kind::failed};
  }
}

Step Stream::handshake() {
  ERR_clear_error();
  const int result = SSL_do_handshake(session_);
  if (result == 1) return {.kind = Step::Kind::moved, .bytes = 1};
  return tls_step(result);
}

bool Stream::has_chosen_cipher() const {
  return SSL_get_pending_cipher(session_) != nullptr;
}

std::shared_ptr<const ClientCertificate> Stream::client_certificate() const {
  return verified_client_certificate(session_);
}

std::string_view Stream::tls_version() const {
  return std::string_view(SSL_get_version(session_)).substr(std::string_view("TLSv").size());
}

std::string Stream::verify_failure() const {
  const long result = session_ == nullptr ? X509_V_OK : SSL_get_verify_result(session_);
  return result == X509_V_OK ? std::string() : X509_verify_cert_error_string(result);
}

Step Stream::peek(std::byte& first) {
  return system_step(retried([&] { return ::recv(socket_.descriptor(), &first, 1, MSG_PEEK); }), Step::Kind::want_read);
}

Step Stream::read(Bytes out) {
  if (session_ == nullptr) {
    return system_step(retried([&] { return ::recv(socket_.descriptor(), out.data(), out.size(), 0); }),
                       Step::Kind::want_read);
  }
  ERR_clear_error();
  const int result = SSL_read(session_, out.data(), static_cast<int>(std::min<std::size_t>(out.size(), 1U << 30)));
  if (result > 0) return {.kind = Step::Kind::moved, .bytes = static_cast<std::size_t>(result)};
  return tls_step(result);
}

Step Stream::write(std::span<const iovec> parts, bool more) {
  while (!parts.empty() && parts.front().iov_len == 0) parts = parts.subspan(1);
  if (session_ == nullptr) {
    msghdr message{};
    message.msg_iov = const_cast<iovec*>(parts.data());
    message.msg_iovlen = parts.size();
    const int flags = MSG_NOSIGNAL | (more ? MSG_MORE : MSG_EOR);
    return system_step(retried([&] { return ::sendmsg(socket_.descriptor(), &message, flags); }),
                       Step::Kind::want_write);
  }
  ERR_clear_error();
  const std::size_t length = std::min<std::size_t>(parts.front().iov_len, 1U << 30);
  const int result = SSL_write(session_, parts.front().iov_base, static_cast<int>(length));
  if (result > 0) return {.kind = Step::Kind::moved, .bytes = static_cast<std::size_t>(result)};
  return tls_step(result);
}

bool Stream::encrypts() const {
  return session_ != nullptr && BIO_get_ktls_send(SSL_get_wbio(session_)) == 0;
}

// A record is encrypted only if the socket has space for it, so a client that stops reading pins about one record.
std::size_t Stream::batch_size(std::uint64_t wanted) const {
  if (wanted <= tls_record_bytes) return wanted;
  const std::size_t records = free_send_space(socket_.descriptor()) / tls_record_bytes;
  return std::min<std::uint64_t>(wanted, std::clamp(records * tls_record_bytes, tls_record_bytes, max_tls_batch));
}

Step Stream::write_batch(ConstBytes data, Bytes buffer) {
  RecordCollector collector(session_, buffer);
  ERR_clear_error();
  const int result = SSL_write(session_, data.data(), static_cast<int>(data.size()));
  if (result <= 0) return tls_step(result);
  Step step = send_records(collector.records());
  if (step.kind != Step::Kind::failed) step.bytes = data.size();
  return step;
}

Step Stream::flush() {
  if (unsent_ == nullptr) return {.kind = Step::Kind::moved};
  return send_records(*std::exchange(unsent_, nullptr));
}

Step Stream::send_records(ConstBytes records) {
  while (!records.empty()) {
    const auto send = [&] { return ::send(socket_.descriptor(), records.data(), records.size(), MSG_NOSIGNAL); };
    const Step step = system_step(retried(send), Step::Kind::want_write);
    if (step.would_block()) unsent_ = std::make_unique<std::vector<std::byte>>(records.begin(), records.end());
    broken_ = broken_ || step.kind == Step::Kind::failed;
    if (step.kind != Step::Kind::moved) return step;
    records = records.subspan(step.bytes);
  }
  return {.kind = Step::Kind::moved};
}

Step Stream::send_file(int file, std::uint64_t offset, std::size_t length) {
  auto at = static_cast<off_t>(offset);
  if (session_ == nullptr) {
    return system_step(retried([&] { return ::sendfile(socket_.descriptor(), file, &at, length); }),
                       Step::Kind::want_write);
  }
  ERR_clear_error();
  const ossl_ssize_t result = SSL_sendfile(session_, file, at, length, 0);
  if (result > 0) return {.kind = Step::Kind::moved, .bytes = static_cast<std::size_t>(result)};
  if (result == 0) return {.kind = Step::Kind::end};
  return tls_step(static_cast<int>(result));
}

void Stream::shutdown() {
  if (session_ != nullptr && !broken_ && unsent_ == nullptr && SSL_is_init_finished(session_) != 0) {
    ERR_clear_error();
    SSL_shutdown(session_);  // Tries once to send close_notify and does not wait for the reply.
    ERR_clear_error();
  }
  ::shutdown(socket_.descriptor(), SHUT_WR);
}

void Stream::abort() {
  const linger reset{.l_onoff = 1, .l_linger = 0};
  ::setsockopt(socket_.descriptor(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
}

Step Stream::discard() {
  const auto drop = [socket = socket_.descriptor()] {
    // MSG_TRUNC on TCP drops the bytes in the kernel. A Unix socket copies them all the same, so it needs a buffer.
    const ssize_t dropped = ::recv(socket, nullptr, discard_at_once, MSG_TRUNC);
    if (dropped >= 0 || errno != EFAULT) return dropped;
    std::array<std::byte, 16 * KiB> buffer{};
    return ::recv(socket, buffer.data(), buffer.size(), 0);
  };
  return system_step(retried(drop), Step::Kind::want_read);
}

}  // namespace hansa::http
