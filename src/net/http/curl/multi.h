// Multi connects one libcurl multi handle, with its cache of connections, to one event loop. Private to this module.
//
// Thread safety: use and destroy it only on the loop's thread, or after the loop has stopped. No method may be called
// from a callback of libcurl.
#pragma once

#include <curl/curl.h>

#include <map>
#include <memory>
#include <optional>

#include "base/io/executor.h"

namespace hansa::io::asio {
class Loop;
}

namespace hansa::http::curl {

class Multi {
 public:
  // The cache holds this many connections more than twice the most transfers that have run at once.
  static constexpr long spare_connections = 64;

  // The owner of an easy handle.
  class Observer {
   public:
    virtual void uses_socket(curl_socket_t socket) = 0;
    // Reports the end of the transfer, after its handle was removed. There is no result if the Multi was destroyed.
    virtual void ended(std::optional<CURLcode> result) = 0;

   protected:
    ~Observer() = default;
  };

  explicit Multi(io::asio::Loop& loop);
  ~Multi();
  Multi(const Multi&) = delete;
  Multi& operator=(const Multi&) = delete;

  // Starts a transfer. `observer` must stay valid until ended() or remove().
  void add(CURL* easy, Observer& observer);
  // Stops a transfer and closes its connection.
  void remove(CURL* easy);

 private:
  struct Watch;
  static int on_socket(CURL* easy, curl_socket_t socket, int wanted, void* self, void*);
  static int on_timer(CURLM*, long milliseconds, void* self);
  void await_events(const std::shared_ptr<Watch>& watch);
  void drive(curl_socket_t socket, int events);

  io::asio::Loop& loop_;
  CURLM* const handle_;
  std::map<CURL*, Observer*> observers_;
  std::map<curl_socket_t, std::shared_ptr<Watch>> watches_;
  long most_transfers_ = 0;
  io::TimerId timer_ = 0;
};

}  // namespace hansa::http::curl
