#include "net/http/transport/tls_writer.h"

#include <openssl/bio.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <cstring>

namespace hansa::http {
namespace {

constexpr int max_short_record = 1024;  // In bytes. The head of a download has about 400.

int write_tls_record(BIO* filter, const char* data, int length) {
  BIO* const socket = BIO_next(filter);
  BIO_clear_retry_flags(filter);
  if (auto* const collector = static_cast<RecordCollector*>(BIO_get_data(filter))) {
    return collector->add(as_bytes(std::string_view(data, static_cast<std::size_t>(length)))) ? length : -1;
  }
  if (length > max_short_record || BIO_get_ktls_send(socket)) {
    const int written = BIO_write(socket, data, length);
    BIO_copy_next_retry(filter);
    return written;
  }
  const auto descriptor = static_cast<int>(BIO_get_fd(socket, nullptr));
  const auto sent =
      static_cast<int>(::send(descriptor, data, static_cast<std::size_t>(length), MSG_EOR | MSG_NOSIGNAL));
  if (sent < 0 && BIO_sock_should_retry(sent) != 0) BIO_set_retry_write(filter);
  return sent;
}

long forward_bio_control(BIO* filter, int command, long number, void* pointer) {
  BIO* const socket = BIO_next(filter);
  return socket == nullptr ? 0 : BIO_ctrl(socket, command, number, pointer);
}

BIO_METHOD* make_tls_writer_method() {
  BIO_METHOD* const method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_FILTER, "record writer");
  if (method == nullptr) return nullptr;
  BIO_meth_set_write(method, write_tls_record);
  BIO_meth_set_ctrl(method, forward_bio_control);
  return method;
}

}  // namespace

BIO* make_tls_writer(BIO* socket) {
  static const BIO_METHOD* const method = make_tls_writer_method();
  BIO* const filter = method == nullptr ? nullptr : BIO_new(method);
  if (filter == nullptr) return nullptr;
  BIO_set_init(filter, 1);
  BIO_up_ref(socket);
  return BIO_push(filter, socket);
}

// Without partial writes, one SSL_write() makes all records, and allocates its buffer only once.
RecordCollector::RecordCollector(SSL* session, Bytes buffer) : session_(session), buffer_(buffer) {
  SSL_clear_mode(session_, SSL_MODE_ENABLE_PARTIAL_WRITE);
  BIO_set_data(SSL_get_wbio(session_), this);
}

RecordCollector::~RecordCollector() {
  BIO_set_data(SSL_get_wbio(session_), nullptr);
  SSL_set_mode(session_, SSL_MODE_ENABLE_PARTIAL_WRITE);
}

bool RecordCollector::add(ConstBytes record) {
  if (record.size() > buffer_.size() - size_) return false;
  std::memcpy(buffer_.data() + size_, record.data(), record.size());
  size_ += record.size();
  return true;
}

}  // namespace hansa::http
