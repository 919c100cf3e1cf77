// The TCP connection to an LDAP server. libldap's own timeouts do not cover every wait, such as a TLS handshake or a
// partly received message. Hansa therefore opens the socket itself, and ends any wait by shutting the socket down.
#pragma once

#include <cstdint>
#include <string>

#include "base/io/asio/posix_file.h"
#include "base/mutex.h"
#include "base/result.h"

namespace hansa::auth::ldap {

// Lets another thread end the blocking calls of one query. Thread-safe.
class Interruption {
 public:
  // Shuts down the watched socket, and every socket that is watched later.
  void trigger();
  bool triggered() const;

  // Watches a socket while it lives. The socket must stay open for that time.
  class Watch {
   public:
    Watch(Interruption& owner, int socket) : owner_(owner) { owner_.set_socket(socket); }
    ~Watch() { owner_.set_socket(-1); }
    Watch(const Watch&) = delete;
    Watch& operator=(const Watch&) = delete;

   private:
    Interruption& owner_;
  };

 private:
  void set_socket(int socket);

  mutable Mutex mutex_;
  int socket_ HANSA_GUARDED_BY(mutex_) = -1;
  bool triggered_ HANSA_GUARDED_BY(mutex_) = false;
};

// Returns a blocking socket that is connected to one of the host's addresses. Blocks until then or until
// `interruption` is triggered. Only the resolution of the name cannot be interrupted.
Result<io::asio::Descriptor> connect_socket(const std::string& host, std::uint16_t port, Interruption& interruption);

}  // namespace hansa::auth::ldap
