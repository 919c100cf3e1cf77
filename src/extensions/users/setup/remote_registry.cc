#include "extensions/users/setup/remote_registry.h"

#include <fmt/core.h>

#include <arpa/inet.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/io/http_retry.h"
#include "extensions/users/setup/docker_login.h"
#include "host/server/main_thread.h"
#include "net/cloud/exchange.h"
#include "net/http/curl/client.h"

namespace hansa::cli {
namespace {

constexpr io::Duration remote_answer_timeout = std::chrono::minutes(5);  // An import makes many commits.
constexpr std::size_t max_remote_refusal_bytes = 8192;                   // One may list what a change would affect.

bool is_loopback_registry(const cloud::Endpoint& endpoint) {
  const std::string host = endpoint.host();
  in_addr address{};
  return host == "localhost" || host == "[::1]" ||
         (host.starts_with("127.") && ::inet_pton(AF_INET, host.c_str(), &address) == 1);
}

// Only OpenSSL's text tells that the server answered without TLS.
Error with_plain_http_hint(Error error, const cloud::Endpoint& endpoint) {
  if (!error.message.contains("wrong version number")) return error;
  error.message += "\nThe registry seems to use plain HTTP; ";
  error.message += is_loopback_registry(endpoint) ? "write --registry http://" + endpoint.authority + endpoint.path
                                                  : "give it TLS, or run the command on one of its nodes";
  return error;
}

Error refusal_of_registry(const cloud::Response& response, const std::string& host, bool by_certificate) {
  if (response.status == 401) {
    if (by_certificate) return make_error(ErrorCode::unauthenticated, host + " refuses the client certificate");
    return make_error(ErrorCode::unauthenticated, host + " refuses the stored login; run: docker login " + host);
  }
  const Json body = parse_json(response.body);
  const Json& errors = json_member(body, "errors");
  std::string description;
  if (errors.is_array() && !errors.empty()) description = json_string(json_member(errors[0], "detail"), "description");
  if (description.empty()) description = fmt::format("the response has the status {}", response.status);
  description.resize(std::min(description.size(), max_remote_refusal_bytes));
  std::ranges::replace_if(description, [](unsigned char c) { return c < ' ' || c >= 0x7F; }, ' ');
  const ErrorCode code = io::is_transient_status(response.status) ? ErrorCode::unavailable : ErrorCode::invalid;
  return make_error(code, host + ": " + description);
}

}  // namespace

CLI::Option* add_remote_options(CLI::App& verb, RemoteOptions& options) {
  // An unset shell variable must not select the server on this machine.
  CLI::Option* const registry =
      verb.add_option("--registry", options.registry, "HOST[:PORT] or URL of a registry to which docker has logged in")
          ->check([](const std::string& value) { return std::string(value.empty() ? "must not be empty" : ""); });
  verb.add_option("--ca-file", options.ca_file, "PEM file of an authority to trust for --registry")->needs(registry);
  CLI::Option* const certificate =
      verb.add_option("--cert-file", options.certificate_file, "PEM file of a client certificate to log in with");
  CLI::Option* const key = verb.add_option("--key-file", options.key_file, "PEM file of its private key");
  certificate->needs(registry)->needs(key);
  key->needs(certificate);
  return registry;
}

RemoteRegistry::RemoteRegistry(cloud::Endpoint endpoint, const RemoteOptions& options)
    : endpoint_(std::move(endpoint)), http_(http::curl::make_client(loops_)) {
  if (!options.ca_file.empty()) tls_.ca_files = {options.ca_file};
  tls_.certificate_file = options.certificate_file;
  tls_.key_file = options.key_file;
}

Result<std::unique_ptr<RemoteRegistry>> RemoteRegistry::open(const RemoteOptions& options) {
  auto endpoint = cloud::parse_endpoint(options.registry);
  if (!endpoint) return std::move(endpoint).error().with_context("--registry");
  if (!endpoint->is_https() && !is_loopback_registry(*endpoint)) {
    return make_error(ErrorCode::invalid,
                      "--registry: http:// would send your login unencrypted, and is allowed only for loopback hosts; "
                      "use HTTPS, or run the command on a node with its configuration file");
  }
  std::unique_ptr<RemoteRegistry> remote(new RemoteRegistry(*std::move(endpoint), options));
  if (!options.certificate_file.empty()) return remote;
  const auto login = server::wait_for_result(remote->loops_.executor(0), docker_authorization(remote->host()));
  if (!login && !(options.may_be_anonymous && login.error().code == ErrorCode::not_found)) return login.error();
  remote->authorization_ = login.value_or("");
  return remote;
}

Result<Json> RemoteRegistry::request(const std::string& method, const std::string& target, const Json& body) {
  io::HttpExchange exchange;
  exchange.method = method;
  exchange.url = endpoint_.url() + target;
  exchange.headers = {{"User-Agent", "hansa"}};
  if (!authorization_.empty()) exchange.headers.emplace_back("Authorization", authorization_);
  exchange.idle_timeout = remote_answer_timeout;
  exchange.tls = tls_;
  if (!body.is_null()) {
    exchange.headers.emplace_back("Content-Type", "application/json");
    cloud::set_body(exchange, io::share_bytes(format_json(body)));
  }
  auto fetched = server::wait_for_result(loops_.executor(0), cloud::fetch(*http_, std::move(exchange)));
  if (!fetched) return with_plain_http_hint(std::move(fetched).error(), endpoint_);
  const cloud::Response& response = *fetched;
  if (!cloud::is_success(response.status)) return refusal_of_registry(response, host(), authorization_.empty());
  Json answer = parse_json(response.body);
  if (!answer.is_object()) return make_error(ErrorCode::corrupt, host() + ": the response is not a JSON object");
  return answer;
}

}  // namespace hansa::cli
