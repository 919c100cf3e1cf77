// Client sends the requests of all commands to the admin API, through a node's socket or over the network.
//
// It follows no redirect, and repeats no request that the server may have acted on. A request has no deadline, because
// its duration may grow with the registry. Ctrl-C ends the process, and the server sees the connection close.
//
// A refusal becomes an error with the server's description and details, and a code that follows from the status: 401 is
// unauthenticated, 403 denied, 404 not_found, 409 wrong_state, a transient status unavailable, and any other invalid.
//
// Thread safety: call open() and exchange() on executor(). Call the other methods, which block, on the main thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/asio/event_loops.h"
#include "base/io/http_client.h"
#include "base/json.h"
#include "host/api/admin/operation.h"

namespace hansa::cli {

struct Remote;  // See host/cli/target.h.

struct Request {
  std::string method = "GET";
  std::string path;  // Such as "/v2/_hansa/admin/users/{user}".
  // The values of the path's {parameters}, in order. One that could select another route, such as "a/b", is refused.
  std::vector<std::string> names = {};
  Json query = nullptr;                                // An object of strings, numbers and booleans.
  Json body = nullptr;                                 // Null sends none.
  std::optional<std::string> raw_body = std::nullopt;  // Sent instead of `body`, as application/octet-stream.
  // The parameter that takes the member "next" of a page. It is in the body if there is one, and else in the query.
  std::string cursor = "last";
  std::optional<io::Duration> idle_timeout = std::nullopt;  // The longest wait for a byte, instead of a day.
};

// Returns the request that sends `fields` to an operation, each in its place.
Request request_with(const api::OperationInfo& operation, Json fields);
template <class Operation>
Request request_for(const Operation& operation, const typename Operation::Request& fields = {}) {
  return request_with(operation, json_of(fields));
}

// Returns whether Client::on_socket() found no server. The code of that error is not_found.
bool is_not_running(const Error& error);
// Returns whether the server refused a request because it is still starting. The code is unavailable.
bool is_starting(const Error& error);

class Client {
 public:
  // Returns a client of the server whose socket is in `directory`, which may have any length. It uses `loops`, which
  // must outlive it, or else a loop of its own.
  static Result<std::unique_ptr<Client>> on_socket(const std::string& directory, io::asio::EventLoops* loops = nullptr);
  // Sends nothing yet.
  static std::unique_ptr<Client> on_network(Remote remote);
  ~Client();

  // Returns the object of a successful response. An empty body counts as an empty object.
  Result<Json> send(const Request& request);
  // Reads a progress stream. Passes the object of each line but the last to `on_line`, and returns the result or the
  // error in the last. Fails with ErrorCode::disconnected if the stream ends without either.
  Result<Json> stream(const Request& request, const std::function<void(const Json&)>& on_line);
  // Requests page after page, until one has no "next" or `wants_more` returns false.
  Result<void> for_each_page(Request request, const std::function<bool(const Json& page)>& wants_more);
  // Returns the body of a successful response. Several may be open at once, and dropping one closes its connection. A
  // body that is cut short fails with ErrorCode::disconnected.
  io::Task<Result<std::shared_ptr<io::ByteSource>>> open(Request request);
  // Sends the request that `make` returns with the login and the TLS settings, and returns the response whatever its
  // status, except that 401 is an error. Calls `make` again if a token has expired. Refuses a URL of another server.
  io::Task<Result<io::HttpAnswer>> exchange(std::function<io::HttpExchange()> make);

  io::asio::EventLoops& loops() const;
  io::Executor& executor() const;  // The first of loops().
  std::string url() const;         // Returns what precedes "/v2/" in the URL of a request.
  // Returns the registry as --registry accepts it, or an empty string for a socket.
  std::string registry() const;

 private:
  struct Transport;
  explicit Client(std::unique_ptr<Transport> transport);

  const std::unique_ptr<Transport> transport_;
};

}  // namespace hansa::cli
