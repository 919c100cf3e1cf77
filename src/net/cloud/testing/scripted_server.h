// A loopback HTTP server that answers from a script. It stands in for credential services, which have no test server,
// and produces the faults that a test server cannot.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "net/http/curl/testing/raw_server.h"

namespace hansa::cloud::testing {

class ScriptedServer {
 public:
  // Appends a response. Each line of `headers` ends with CRLF. After the script, the server answers 418.
  void answer(int status, const std::string& body = "", const std::string& headers = "") {
    append("HTTP/1.1 " + std::to_string(status) + " X\r\nConnection: close\r\n" + headers +
           "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body);
  }
  // Appends a request that is read but not answered.
  void disconnect() { append(""); }

  // Returns each request with its head and its body.
  std::vector<std::string> requests() {
    const MutexLock lock(mutex_);
    return requests_;
  }
  std::string url() const { return server_.url(""); }

 private:
  void append(std::string response) {
    const MutexLock lock(mutex_);
    script_.push_back(std::move(response));
  }

  std::string respond(std::string request) {
    const MutexLock lock(mutex_);
    requests_.push_back(std::move(request));
    if (script_.empty()) return "HTTP/1.1 418 X\r\nConnection: close\r\nContent-Length: 0\r\n\r\n";
    std::string response = std::move(script_.front());
    script_.pop_front();
    return response;
  }

  void serve(const http::curl::test::RawConnection& connection) {
    const std::string head = connection.read_head();
    if (head.empty()) return;
    const std::string field = "\r\nContent-Length: ";
    const std::size_t at = head.find(field);
    const std::size_t length = at == std::string::npos ? 0 : std::stoul(head.substr(at + field.size()));
    connection.write(respond(head + connection.read(length)));
  }

  Mutex mutex_;
  std::deque<std::string> script_ HANSA_GUARDED_BY(mutex_);
  std::vector<std::string> requests_ HANSA_GUARDED_BY(mutex_);
  http::curl::test::RawServer server_{[this](const auto& connection) { serve(connection); }};
};

}  // namespace hansa::cloud::testing
