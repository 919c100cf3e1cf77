// Writes the records of a TLS session to its socket. It differs from OpenSSL's own socket writer in two ways.
//
// It can collect many records, so that the caller sends them with one system call. One call for each record of 16 KiB
// costs about as much CPU time as the cipher does.
//
// It keeps each short record in a packet without later bytes. A full link drops a short packet far less often than a
// full one, and clients limit their wait for the head of a response. Unless a write has the flag MSG_EOR (send(2)), the
// kernel fills its packet with the body that follows, also when it repeats a lost packet.
//
// With kernel TLS, the writer only passes the bytes on.
//
// Thread safety: may be called from any thread. A writer belongs to one session.
#pragma once

#include <openssl/types.h>

#include <cstddef>

#include "base/bytes.h"

namespace hansa::http {

// Returns a BIO for SSL_set0_wbio(), or null if memory is short. The result takes its own reference to `socket`.
BIO* make_tls_writer(BIO* socket);

// While it exists, the records of `session` go to `buffer` instead of the socket. A record that does not fit fails the
// session. REQUIRES: the handshake has finished, and the session has a writer from make_tls_writer().
class RecordCollector {
 public:
  RecordCollector(SSL* session, Bytes buffer);
  ~RecordCollector();
  RecordCollector(const RecordCollector&) = delete;
  RecordCollector& operator=(const RecordCollector&) = delete;

  bool add(ConstBytes record);
  ConstBytes records() const { return buffer_.first(size_); }

 private:
  SSL* const session_;
  const Bytes buffer_;
  std::size_t size_ = 0;
};

}  // namespace hansa::http
