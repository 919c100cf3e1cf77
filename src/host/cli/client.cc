#include "host/cli/client.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <utility>

#include "base/size_text.h"
#include "base/strings.h"
#include "host/admin/paths.h"
#include "host/api/token.h"
#include "host/cli/output.h"
#include "host/cli/responses.h"
#include "host/cli/target.h"
#include "host/server/main_thread.h"
#include "net/cloud/exchange.h"
#include "net/http/curl/client.h"
#include "net/http/protocol/text.h"
#include "net/upstream/remote/challenge.h"

namespace hansa::cli {
namespace {

// Work that grows with the registry reports its progress, and TCP's keep-alive notices a lost machine much earlier.
constexpr io::Duration max_server_silence = std::chrono::hours(24);
constexpr io::Duration registry_connect_timeout = std::chrono::seconds(30);

const ErrorDetail& not_running_detail() {
  static const ErrorDetail detail = {{"state", "not running"}};
  return detail;
}

Error not_running(const std::string& where) {
  return make_error(ErrorCode::not_found, "no server is running on " + where).with_details(not_running_detail());
}

// Connects once by itself, because libcurl does not tell a missing server from a missing permission.
Result<void> check_listening(const std::string& socket_path, const std::string& directory) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  socket_path.copy(static_cast<char*>(address.sun_path), sizeof address.sun_path - 1);
  const int probe = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (probe < 0) return errno_error(errno, "socket");
  const int failure = ::connect(probe, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ? 0 : errno;
  ::close(probe);
  if (failure == 0 || failure == EAGAIN) return {};
  if (failure == ENOENT || failure == ECONNREFUSED) return not_running(directory);
  return errno_error(failure, fmt::format("{}/{}", directory, admin::socket_name));
}

// Returns the encoded path and query.
Result<std::string> target_of(const Request& request) {
  std::string target = request.path;
  for (const std::string& name : request.names) {
    if (name.empty() || name.contains('/') || name == "." || name == "..") {
      return make_error(ErrorCode::invalid, "\"" + name + "\" is not a valid name");
    }
    const std::size_t start = target.find('{');
    HANSA_ASSERT(start != std::string::npos, "the path has a parameter for each name");
    target.replace(start, target.find('}') + 1 - start, http::percent_encode(name, "@:"));
  }
  cloud::Query query;
  for (const auto& [name, value] : request.query.items()) {
    if (!value.is_null()) query.emplace_back(name, value.is_string() ? value.get<std::string>() : format_json(value));
  }
  return query.empty() ? target : target + "?" + cloud::encode_query(query);
}

Error explain_network_failure(Error error, const Remote& remote) {
  // Only OpenSSL's text tells that the server answered without TLS.
  if (error.message.contains("wrong version number")) {
    error.message += "\nThe registry seems to use plain HTTP; ";
    error.message += is_loopback(remote.endpoint) ? "write --registry http://" + registry_name(remote.endpoint)
                                                  : "give it TLS, or run the command on one of its nodes";
  } else if (error.code == ErrorCode::denied && remote.tls.ca_files.empty()) {
    error.message += "\nIf the registry has a private certificate authority, add --ca-file FILE";
  }
  return error;
}

Error login_refused(const Remote& remote) {
  std::string problem = "needs a login";
  if (!remote.tls.certificate_file.empty()) problem = "refuses the client certificate";
  if (!remote.login.encoded.empty()) problem = "refuses the stored login of " + remote.login.file;
  return make_error(ErrorCode::unauthenticated,
                    fmt::format("{0} {1}; run: hansa login {0}", registry_name(remote.endpoint), problem));
}

// Exchanges the login for a token, as Docker's token authentication specifies.
io::Task<Result<std::string>> fetch_token(io::HttpClient& http, const Remote& remote,
                                          upstream::remote::Challenge challenge) {
  HANSA_CO_TRY(const cloud::Url realm, cloud::parse_url(challenge.realm));
  const std::string service = "the token service " + realm.origin + realm.path;
  if (!realm.is_https() && !(is_loopback(realm.server()) && is_loopback(remote.endpoint))) {
    co_return make_error(ErrorCode::invalid, service + " would receive your login unencrypted; it needs HTTPS");
  }
  cloud::Query query = {{"service", challenge.service}};
  for (const std::string_view scope : strings::split(challenge.scope, ' ')) {
    if (!scope.empty()) query.emplace_back("scope", std::string(scope));
  }
  io::HttpExchange exchange;
  exchange.url = realm.text() + (realm.query.empty() ? "?" : "&") + cloud::encode_query(query);
  exchange.headers = {{"User-Agent", "hansa"}, {"Authorization", "Basic " + remote.login.encoded}};
  exchange.tls = remote.tls;
  HANSA_CO_TRY(const cloud::Response response, co_await cloud::fetch(http, std::move(exchange)));
  if (response.status == 401 || response.status == 403) co_return login_refused(remote);
  if (!cloud::is_success(response.status)) co_return refusal_of(response.status, nullptr).with_context(service);
  const Json answer = parse_json(response.body);
  std::string token = find_json_string(answer, "token").value_or(json_string(answer, "access_token"));
  if (token.empty()) co_return make_error(ErrorCode::corrupt, service + " answered without a token");
  co_return token;
}

// Hansa's own token service accepts only the passwords that every route accepts. Asking it would count a wrong password
// twice.
bool token_may_help(const std::optional<upstream::remote::Challenge>& challenge) {
  return challenge && challenge->scheme == upstream::remote::Challenge::Scheme::bearer &&
         !challenge->realm.ends_with(api::token_path);
}

io::HttpExchange exchange_of(const Request& request, const std::string& url) {
  io::HttpExchange exchange;
  exchange.method = request.method;
  exchange.url = url;
  exchange.headers = {{"User-Agent", "hansa"}};
  exchange.connect_timeout = request.idle_timeout.value_or(registry_connect_timeout);
  exchange.idle_timeout = request.idle_timeout.value_or(max_server_silence);
  if (request.raw_body || !request.body.is_null()) {
    exchange.headers.emplace_back("Content-Type", request.raw_body ? "application/octet-stream" : "application/json");
    cloud::set_body(exchange, io::share_bytes(request.raw_body.value_or(format_json(request.body))));
  }
  return exchange;
}

}  // namespace

Request request_with(const api::OperationInfo& operation, Json fields) {
  Request request{.method = std::string(http::to_string(operation.method)), .path = operation.path};
  for (const std::string& name : api::parameters_of(operation.path)) {
    const std::string value = json_string(fields, name);
    if (name == "name") request.path = strings::replace_all(request.path, "{name}", value);  // An oci::RepositoryName.
    if (name != "name") request.names.push_back(value);
    fields.erase(name);
  }
  (operation.has_json_body() ? request.body : request.query) = std::move(fields);
  return request;
}

bool is_not_running(const Error& error) {
  return error.details && *error.details == not_running_detail();
}

bool is_starting(const Error& error) {
  return error.details && error.details->contains("state") && error.details->at("state") == "starting";
}

struct Client::Transport {
  explicit Transport(io::asio::EventLoops* shared) : loops(shared != nullptr ? *shared : own_loops.emplace(1U)) {}
  ~Transport() {
    if (directory_descriptor >= 0) ::close(directory_descriptor);
  }

  io::Task<Result<io::HttpAnswer>> send_once(io::HttpExchange exchange) const;
  template <class T>
  T wait(io::Task<T> task) const {
    return server::wait_for_result(loops.executor(0), std::move(task));
  }

  std::optional<io::asio::EventLoops> own_loops;
  io::asio::EventLoops& loops;
  std::unique_ptr<io::HttpClient> http;
  int directory_descriptor = -1;
  std::optional<Remote> remote;  // Empty for a socket.
  std::string authorization;
};

io::Task<Result<io::HttpAnswer>> Client::Transport::send_once(io::HttpExchange exchange) const {
  if (remote) {
    HANSA_CO_TRY(const cloud::Url own, cloud::parse_url(remote->endpoint.url()));
    HANSA_CO_TRY(const cloud::Url asked, cloud::parse_url(exchange.url));
    if (asked.origin != own.origin) {
      co_return make_error(ErrorCode::invalid, "the registry refers to " + asked.origin + "; name that in --registry");
    }
    exchange.tls = remote->tls;
  }
  if (!authorization.empty()) exchange.headers.emplace_back("Authorization", authorization);
  auto answer = co_await http->send(std::move(exchange));
  if (answer) co_return answer;
  if (remote) co_return explain_network_failure(std::move(answer).error(), *remote);
  const ErrorCode code = answer.error().code;
  if (code != ErrorCode::unavailable && code != ErrorCode::disconnected) co_return answer;
  co_return make_error(ErrorCode::disconnected, "lost the connection to the server before it answered");
}

Client::Client(std::unique_ptr<Transport> transport) : transport_(std::move(transport)) {}
Client::~Client() = default;

Result<std::unique_ptr<Client>> Client::on_socket(const std::string& directory, io::asio::EventLoops* loops) {
  auto transport = std::make_unique<Transport>(loops);
  transport->directory_descriptor = ::open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (transport->directory_descriptor < 0) {
    if (errno != ENOENT) return errno_error(errno, directory);
    return not_running(directory + ", which does not exist; pass the server's configuration file");
  }
  // The address of a socket has at most 107 bytes, so it names the directory by its descriptor.
  const std::string path = fmt::format("/proc/self/fd/{}/{}", transport->directory_descriptor, admin::socket_name);
  HANSA_RETURN_IF_ERROR(check_listening(path, directory));
  transport->http = http::curl::make_socket_client(transport->loops, path);
  return std::unique_ptr<Client>(new Client(std::move(transport)));
}

std::unique_ptr<Client> Client::on_network(Remote remote) {
  auto transport = std::make_unique<Transport>(nullptr);
  transport->http = http::curl::make_client(transport->loops);
  if (!remote.login.encoded.empty()) transport->authorization = "Basic " + remote.login.encoded;
  transport->remote = std::move(remote);
  return std::unique_ptr<Client>(new Client(std::move(transport)));
}

std::string Client::registry() const {
  return transport_->remote ? registry_name(transport_->remote->endpoint) : std::string();
}

io::asio::EventLoops& Client::loops() const {
  return transport_->loops;
}

io::Executor& Client::executor() const {
  return transport_->loops.executor(0);
}

std::string Client::url() const {
  return transport_->remote ? transport_->remote->endpoint.url() : "http://localhost";
}

io::Task<Result<io::HttpAnswer>> Client::exchange(std::function<io::HttpExchange()> make) {
  Transport& transport = *transport_;
  HANSA_CO_TRY(io::HttpAnswer answer, co_await transport.send_once(make()));
  const auto challenge = upstream::remote::parse_challenge(answer.headers);
  if (answer.status == 401 && !transport.authorization.empty() && token_may_help(challenge)) {
    HANSA_CO_TRY(const std::string token, co_await fetch_token(*transport.http, *transport.remote, *challenge));
    transport.authorization = "Bearer " + token;
    HANSA_CO_TRY(answer, co_await transport.send_once(make()));
  }
  if (answer.status == 401 && transport.remote) co_return login_refused(*transport.remote);
  co_return answer;
}

io::Task<Result<std::shared_ptr<io::ByteSource>>> Client::open(Request request) {
  HANSA_CO_TRY(const std::string target, target_of(request));
  HANSA_CO_TRY(io::HttpAnswer answer, co_await exchange([&] { return exchange_of(request, url() + target); }));
  if (cloud::is_success(answer.status)) co_return std::move(answer.body);
  const auto text = co_await io::read_to_end(answer.body, cloud::max_response_bytes);
  if (!text && text.error().code == ErrorCode::cancelled) co_return text.error();
  const Json body = parse_json(text.value_or(""));
  const Json& errors = json_member(body, "errors");
  if (errors.is_array() && !errors.empty()) co_return refusal_of(answer.status, errors[0]);
  Error error = refusal_of(answer.status, Json());
  // A port with TLS answers plain HTTP in this way.
  if (answer.status == 400 && transport_->remote && url().starts_with("http://")) {
    error.message += "\nThe registry may require HTTPS; write its name without http://";
  }
  co_return error;
}

Result<Json> Client::send(const Request& request) {
  HANSA_TRY(auto body, transport_->wait(open(request)));
  HANSA_TRY(const std::string text, transport_->wait(io::read_to_end(std::move(body), max_answer_bytes)));
  Json answer = text.empty() ? Json::object() : parse_json(text);
  if (!answer.is_object()) return make_error(ErrorCode::corrupt, "the server's response is not a JSON object");
  return answer;
}

Result<Json> Client::stream(const Request& request, const std::function<void(const Json&)>& on_line) {
  HANSA_TRY(auto body, transport_->wait(open(request)));
  ProgressReader reader(std::move(body));
  while (true) {
    HANSA_TRY(Json line, transport_->wait(reader.next()));
    if (line.contains("result")) return std::move(line["result"]);
    if (const auto omitted = find_json_number(line, "omitted")) {
      print_note("hansa: warning: the output was read too slowly, so it omits " +
                 format_count(*omitted, "item", "items") + " here");
    }
    on_line(line);
  }
}

Result<void> Client::for_each_page(Request request, const std::function<bool(const Json&)>& wants_more) {
  Json& parameters = request.body.is_null() ? request.query : request.body;
  while (true) {
    HANSA_TRY(const Json page, send(request));
    const std::string next = json_string(page, "next");
    if (!wants_more(page) || next.empty()) return {};
    parameters[request.cursor] = next;
  }
}

}  // namespace hansa::cli
