// Transfer is one request and its response on a libcurl easy handle. Private to this module.
//
// libcurl's callbacks only move bytes and wake the task that waits in send() or read(). That task does everything
// else, because libcurl must not be entered from its own callbacks. A callback pauses the transfer when it has no bytes
// to send or no space for received ones, which bounds the memory of a transfer.
//
// Thread safety: use and destroy it on the executor of its Multi. Once has_ended() is true, any thread may destroy it.
#pragma once

#include <curl/curl.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/http_client.h"
#include "base/io/wait.h"
#include "net/http/curl/message_rules.h"
#include "net/http/curl/multi.h"
#include "net/http/curl/tls_material.h"

namespace hansa::http::curl {

// How a request reaches its server.
struct Route {
  Origin origin;
  std::string proxy;                       // Empty for a direct connection.
  std::shared_ptr<const TlsMaterial> tls;  // Null for http.
  std::string unix_socket;                 // If set, it replaces the address of the origin.
};

class Transfer final : private Multi::Observer {
 public:
  // The size of each of a transfer's four buffers: libcurl's and this class's, in both directions.
  static constexpr std::size_t buffer_bytes = 128 * KiB;

  Transfer(Multi& multi, io::HttpExchange request, Route route);
  ~Transfer();
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;

  // Sends the request and returns the status and the headers, without a body. Call it once.
  io::Task<Result<io::HttpAnswer>> send(std::vector<std::string> header_lines);
  // Reads the response body, as io::ByteSource does.
  io::Task<Result<std::size_t>> read(Bytes out);
  bool has_ended() const { return ended_; }

 private:
  enum class Wake : std::uint8_t { progress, tick, cancelled };

  Result<void> configure(const std::vector<std::string>& header_lines);
  bool admits_address(io::AddressClass found);
  static curl_socket_t on_open_socket(void* self, curlsocktype, curl_sockaddr* address);
  static int on_connected(void* self, char* server_address, char*, int, int);
  static std::size_t on_upload(char* data, std::size_t, std::size_t size, void* self);
  static std::size_t on_header(char* data, std::size_t, std::size_t size, void* self);
  static std::size_t on_download(char* data, std::size_t, std::size_t size, void* self);
  void uses_socket(curl_socket_t socket) override { socket_ = socket; }
  void ended(std::optional<CURLcode> result) override;

  io::Task<void> refill_upload();
  io::Task<void> await_progress();
  // Returns true if the server has answered with an error, so that the rest of the request body is not needed.
  bool rejected() const { return head_.complete && head_.status >= 300; }
  bool uploaded() const { return unread_ == 0 && unsent_.empty(); }
  void wake();
  void resume();
  void abort(Error error);
  Error failure(ErrorCode code, std::string_view problem) const;

  Multi& multi_;
  io::HttpExchange request_;
  const Route route_;
  std::array<char, CURL_ERROR_SIZE> detail_{};
  std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> header_list_{nullptr, curl_slist_free_all};
  std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> easy_{nullptr, curl_easy_cleanup};  // Null unless it is running.
  curl_socket_t socket_ = CURL_SOCKET_BAD;
  bool sent_ = false;  // True once the server may have received a part of the request.
  bool paused_ = false;
  io::AddressClass server_address_ = io::AddressClass::public_network;
  std::optional<io::AddressClass> forbidden_address_;  // Of the last address that was not tried.
  std::optional<Error> error_;
  std::atomic<bool> ended_ = false;

  std::optional<io::Completion<Wake>> waiter_;
  io::TaskContext* source_read_ = nullptr;  // Set while the request body is being read.
  int unacknowledged_ = 0;                  // The bytes in the socket's send queue at the last tick.

  std::uint64_t unread_;  // The bytes that the request body has yet to supply.
  std::unique_ptr<std::byte[]> upload_buffer_;
  ConstBytes unsent_;  // The part of upload_buffer_ that libcurl has not taken.

  HeadCollector head_;
  Bytes destination_;               // The unfilled part of the buffer of a waiting read().
  std::vector<std::byte> backlog_;  // Bytes that arrived while no read() had space for them.
  std::size_t backlog_read_ = 0;
};

}  // namespace hansa::http::curl
