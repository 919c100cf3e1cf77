#include "net/aws/credential_fetcher.h"

#include <chrono>
#include <cstddef>
#include <optional>
#include <pugixml.hpp>
#include <utility>
#include <variant>

#include "base/io/http_retry.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "net/aws/credential_plan.h"
#include "net/aws/provider_error.h"
#include "net/aws/target.h"
#include "net/cloud/exchange.h"
#include "net/cloud/timestamp.h"
#include "net/cloud/xml.h"
#include "net/http/protocol/text.h"

namespace hansa::aws {
namespace {

using Fetched = Result<cloud::Expiring<Credentials>>;

constexpr std::size_t max_credentials_response = 64 * KiB;
// Outside EC2 nothing answers at the address of the metadata service, and the start should not wait long for it.
constexpr io::Duration instance_timeout = std::chrono::seconds(2);
constexpr io::Duration container_timeout = std::chrono::seconds(5);
constexpr const char* instance_token_seconds = "300";

// The message does not quote the response, which may contain a secret.
Fetched checked_credentials(Credentials keys, const std::string& expiration) {
  const auto expires = cloud::parse_rfc3339(expiration);
  if (keys.access_key.empty() || keys.secret_key.empty() || (!expires && !expiration.empty())) {
    return make_error(ErrorCode::unauthenticated, "the response for " + keys.origin + " has no valid credentials");
  }
  return cloud::Expiring<Credentials>{.value = std::move(keys), .expires = expires};
}

Fetched parse_json_credentials(const std::string& body, std::string origin) {
  const auto document = parse_json(body);
  // The metadata service reports some failures with status 200.
  if (const auto code = json_string(document, "Code"); !code.empty() && code != "Success") {
    return make_error(ErrorCode::unauthenticated,
                      origin + ": " + cloud::quote_provider(code + ": " + json_string(document, "Message")));
  }
  return checked_credentials({.access_key = json_string(document, "AccessKeyId"),
                              .secret_key = json_string(document, "SecretAccessKey"),
                              .session_token = json_string(document, "Token"),
                              .origin = std::move(origin)},
                             json_string(document, "Expiration"));
}

Fetched parse_sts_credentials(const std::string& body, const std::string& action, const Role& role) {
  const auto document = cloud::parse_xml(body).value_or(pugi::xml_document());
  const auto node = document.document_element().child((action + "Result").c_str()).child("Credentials");
  return checked_credentials({.access_key = node.child_value("AccessKeyId"),
                              .secret_key = node.child_value("SecretAccessKey"),
                              .session_token = node.child_value("SessionToken"),
                              .origin = "the role " + role.arn},
                             node.child_value("Expiration"));
}

io::HttpExchange local_request(std::string method, std::string url, io::Duration timeout) {
  io::HttpExchange request;
  request.method = std::move(method);
  request.url = std::move(url);
  request.connect_timeout = timeout;
  request.idle_timeout = timeout;
  request.use_proxy = false;
  return request;
}

class Fetcher {
 public:
  Fetcher(const cloud::DriverPorts& ports, const CredentialPlan& plan) : ports_(ports), plan_(plan) {}

  io::Task<Fetched> fetch(Credentials keys) {
    co_return cloud::Expiring<Credentials>{.value = std::move(keys), .expires = std::nullopt};
  }

  io::Task<Fetched> fetch(WebIdentity identity) {
    HANSA_CO_TRY(std::string token, co_await read_token(identity.token_file));
    cloud::Query form = {{"WebIdentityToken", std::move(token)}};
    co_return co_await call_sts("AssumeRoleWithWebIdentity", identity.role, std::move(form), std::nullopt);
  }

  // The format is that of "Source credentials with an external process" in the AWS SDKs and Tools Reference Guide.
  io::Task<Fetched> fetch(CredentialProcess process) {
    if (!ports_.shell) co_return make_error(ErrorCode::unauthenticated, process.origin + " cannot be run here");
    auto ended = co_await ports_.shell(process.command_line);
    if (!ended) co_return std::move(ended).error().with_context(process.origin);
    if (!ended->succeeded()) {
      co_return make_error(ErrorCode::unauthenticated,
                           process.origin + " failed: " + cloud::quote_provider(ended->diagnostics));
    }
    const auto document = parse_json(ended->output);
    if (!document.is_object() || document.value("Version", Json()) != 1) {
      co_return make_error(ErrorCode::unauthenticated, process.origin + R"( must print JSON with "Version": 1)");
    }
    co_return checked_credentials({.access_key = json_string(document, "AccessKeyId"),
                                   .secret_key = json_string(document, "SecretAccessKey"),
                                   .session_token = json_string(document, "SessionToken"),
                                   .origin = std::move(process.origin)},
                                  json_string(document, "Expiration"));
  }

  io::Task<Fetched> fetch(ContainerEndpoint container) {
    if (!container.token_file.empty()) {
      HANSA_CO_TRY(container.token, co_await read_token(container.token_file));
    }
    auto request = local_request("GET", container.url, container_timeout);
    if (!container.token.empty()) request.headers.emplace_back("Authorization", container.token);
    HANSA_CO_TRY(const auto body, co_await send(request, nullptr, "the container's credential endpoint"));
    co_return parse_json_credentials(body, "the container's role");
  }

  io::Task<Fetched> fetch(InstanceMetadata instance) {
    auto request = local_request("GET", instance.url + "/latest/meta-data/iam/security-credentials/", instance_timeout);
    HANSA_CO_TRY(request.headers, co_await instance_token(instance));
    auto roles = co_await send(request, nullptr, "the EC2 metadata service");
    if (!roles) co_return without_instance_role(std::move(roles).error());
    const std::string role = without_line_end(roles->substr(0, roles->find('\n')));
    request.url += http::percent_encode(role, "+=,@");
    HANSA_CO_TRY(const auto body, co_await send(request, nullptr, "the EC2 metadata service"));
    co_return parse_json_credentials(body, "the instance's role " + cloud::quote_provider(role));
  }

  io::Task<Fetched> assume(Role role, Credentials caller) {
    cloud::Query form;
    if (!role.external_id.empty()) form.emplace_back("ExternalId", role.external_id);
    co_return co_await call_sts("AssumeRole", role, std::move(form), std::move(caller));
  }

 private:
  static Error without_instance_role(Error cause) {
    if (cause.code == ErrorCode::cancelled) return cause;
    return make_error(ErrorCode::unauthenticated, std::string(no_credentials_message) + " (" + cause.message + ")");
  }

  // Returns the header with a session token, or no header if only version 1 of the protocol works.
  io::Task<Result<io::HttpHeaders>> instance_token(InstanceMetadata instance) {
    auto request = local_request("PUT", instance.url + "/latest/api/token", instance_timeout);
    request.headers.emplace_back("X-aws-ec2-metadata-token-ttl-seconds", instance_token_seconds);
    auto response = co_await cloud::fetch(ports_.http, std::move(request), max_credentials_response);
    if (response && cloud::is_success(response->status)) {
      co_return io::HttpHeaders{{"X-aws-ec2-metadata-token", without_line_end(response->body)}};
    }
    if (response && io::is_transient_status(response->status)) {
      co_return make_error(ErrorCode::unavailable, "the EC2 metadata service: " + to_string(parse_error(*response)));
    }
    // With the default hop limit of 1, the response to this PUT never reaches a container, but those to GET do.
    if (!instance.require_token && (response || response.error().code == ErrorCode::timeout)) {
      co_return io::HttpHeaders{};
    }
    Error cause = response ? make_error(ErrorCode::denied, to_string(parse_error(*response))) : response.error();
    co_return without_instance_role(std::move(cause).with_context("the EC2 metadata service"));
  }

  io::Task<Fetched> call_sts(std::string action, Role role, cloud::Query form, std::optional<Credentials> caller) {
    const ServiceEndpoint& sts = *plan_.sts;
    form.emplace_back("Action", action);
    form.emplace_back("Version", "2011-06-15");
    form.emplace_back("RoleArn", role.arn);
    form.emplace_back("RoleSessionName",
                      role.session_name.empty() ? "hansa-" + ports_.random.hex(8) : role.session_name);
    if (!role.duration_seconds.empty()) form.emplace_back("DurationSeconds", role.duration_seconds);
    const Request request{.method = "POST",
                          .endpoint = sts.endpoint,
                          .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
                          .body = io::share_bytes(cloud::encode_query(form))};
    auto exchange = caller ? sign(request, *caller, sts.scope, ports_.clock.wall()) : anonymous(request);
    exchange.tls = sts.tls;
    const std::string setting = sts.custom_endpoint ? sts.endpoint_setting : "AWS_ENDPOINT_URL_STS is not set";
    const std::string what = action + " for " + role.arn + " at " + sts.endpoint.url() + " (" + setting + ")";
    HANSA_CO_TRY(const auto body, co_await send(std::move(exchange), request.body, what));
    co_return parse_sts_credentials(body, action, role);
  }

  io::Task<Result<std::string>> read_token(std::string path) {
    auto text = co_await cloud::read_credential_file(ports_.disk, path);
    if (!text) co_return std::move(text).error().with_context("failed to read the token file " + path);
    co_return without_line_end(std::move(*text));
  }

  // Returns the body of a successful response.
  io::Task<Result<std::string>> send(io::HttpExchange request, io::SharedBytes body, std::string what) {
    auto attempt = [&]() -> io::Task<Result<std::string>> {
      cloud::set_body(request, body);
      HANSA_CO_TRY(auto response, co_await cloud::fetch(ports_.http, request, max_credentials_response));
      if (cloud::is_success(response.status)) co_return std::move(response.body);
      const ProviderError error = parse_error(response);
      co_return make_error(classify(error), to_string(error));
    };
    auto result = co_await io::with_retries({.attempts = 3}, ports_.random, attempt);
    if (!result) co_return std::move(result).error().with_context(what);
    co_return result;
  }

  const cloud::DriverPorts& ports_;
  const CredentialPlan& plan_;
};

}  // namespace

io::Task<Fetched> fetch_credentials(cloud::DriverPorts ports, ServiceEndpoint service) {
  auto load = [&ports] { return Environment::load(ports); };
  HANSA_CO_TRY(const Environment environment, co_await io::blocking(io::Pool::disk, load));
  HANSA_CO_TRY(const CredentialPlan plan, plan_credentials(environment, service));
  Fetcher fetcher(ports, plan);
  auto first = std::visit([&fetcher](const auto& source) { return fetcher.fetch(source); }, plan.source);
  HANSA_CO_TRY(auto current, co_await std::move(first));
  for (const Role& role : plan.roles) {
    HANSA_CO_TRY(current, co_await fetcher.assume(role, current.value));
  }
  co_return current;
}

}  // namespace hansa::aws
