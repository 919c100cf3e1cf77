// The fixture of the API tests: a handler with a fake authenticator and a recording log, and helpers to send requests.
#pragma once

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "host/api/access_log.h"
#include "host/api/api.h"
#include "net/http/protocol/text.h"
#include "sim/ports/clock.h"
#include "sim/ports/world.h"

namespace hansa::api::testing {

// "alice" may do everything and "bob" may read. The two flags control anonymous access.
class FakePolicy final : public auth::AccessPolicy {
 public:
  bool anonymous_reads = false;
  bool anonymous_all = false;
  bool allows(const auth::Identity& identity, auth::Action action, const oci::RepositoryName&) const override {
    if (identity.user == "alice" || (identity.anonymous() && anonymous_all)) return true;
    return action == auth::Action::read && (identity.user == "bob" || anonymous_reads);
  }
  bool is_admin(const auth::Identity& identity) const override { return identity.user == "alice"; }
};

// Accepts the bare user name as the value of the Authorization header.
class FakeAuthenticator final : public auth::Authenticator {
 public:
  std::shared_ptr<FakePolicy> rights = std::make_shared<FakePolicy>();
  bool on = false;
  auth::Credentials last;
  std::optional<Result<auth::Admission>> answer;  // If set, every caller gets it.
  io::Task<Result<auth::Admission>> authenticate(const auth::Credentials& credentials) override {
    last = credentials;
    if (answer) co_return *answer;
    const std::string user = credentials.authorization.value_or("");
    if (!credentials.authorization && on && !rights->anonymous_reads) {
      co_return make_error(ErrorCode::unauthenticated, "no credentials were sent");
    }
    if (credentials.authorization && user != "alice" && user != "bob") {
      co_return make_error(ErrorCode::unauthenticated, "wrong password");
    }
    const auth::Identity identity{.user = user, .groups = {}};
    const bool admin = user == "alice";
    co_return auth::Admission{
        .access = auth::Access(identity, rights),
        .login = {.identity = identity},
        .privileges = {.account = !user.empty(), .metrics = !on || admin, .status = !on || admin, .admin = admin}};
  }
  bool enabled() const override { return on; }
  std::string challenge(const auth::Credentials&, auth::Refusal) const override { return R"(Basic realm="here")"; }
  io::Task<Result<auth::IssuedToken>> issue_token(const auth::Admission& caller,
                                                  std::vector<std::string> scopes) override {
    std::string token = "of " + caller.login.identity.user;
    for (const auto& scope : scopes) token += " for " + scope;
    co_return auth::IssuedToken{.token = token, .expires_in = std::chrono::minutes(5)};
  }
};

class RecordingLog final : public Logger {
 public:
  struct Line {
    std::string message;
    std::map<std::string, std::string> fields;
  };
  std::vector<Line> lines;
  bool enabled(LogLevel) const override { return true; }
  void write(LogLevel, std::string_view message, LogFields fields, const std::source_location&) override {
    Line line{.message = std::string(message), .fields = {}};
    for (const auto& field : fields) {
      if (!field.key.empty()) line.fields[std::string(field.key)] = std::visit(text_of, field.value);
    }
    lines.push_back(std::move(line));
  }

 private:
  static constexpr auto text_of = [](const auto& value) -> std::string {
    if constexpr (std::is_convertible_v<decltype(value), std::string_view>) {
      return std::string(value);
    } else {
      return std::to_string(value);
    }
  };
};

using Fields = std::vector<std::pair<std::string, std::string>>;

class Fixture {
 public:
  explicit Fixture(registry::Registry& store) : registry(store) { users.rights->anonymous_all = true; }

  Services services() {
    return {.registry = registry,
            .authenticator = users,
            .metrics = metrics,
            .log = log,
            .clock = clock,
            .live = {},
            .unready_reason = [check = ready] { return std::string(!check || check() ? "" : "is starting"); },
            .started = {},
            .options = options,
            .cluster = {}};
  }
  void set_routes(std::vector<Route> routes) { handler = make_handler(services(), std::move(routes)); }

  // Sends a request. It has a Content-Length unless `chunked` is set.
  http::Response send(http::Method method, const std::string& target, const Fields& fields = {},
                      const std::string& body = "", bool chunked = false) {
    http::Request request;
    request.method = method;
    request.target = target;
    const std::size_t question = target.find('?');
    auto segments = http::split_path(target.substr(0, question));
    EXPECT_TRUE(segments) << target;
    request.segments = std::move(*segments);
    if (question != std::string::npos) request.query = http::Query::parse(target.substr(question + 1));
    for (const auto& [name, value] : fields) request.headers.add(name, value);
    request.chunked = chunked;
    if (!chunked && !body.empty()) request.content_length = body.size();
    request.connection.client = "192.0.2.1";
    request.connection.certificate = std::make_shared<ClientCertificate>(ClientCertificate{.common_name = "carol"});
    io::MemorySource source(as_bytes(body));
    request.body = &source;
    http::Response response = sim::run(world, executor, handler(request));
    const http::Delivery delivery{.status = response.status,
                                  .bytes = body_size(response.body),
                                  .failure = response.failure ? &*response.failure : nullptr};
    if (response.on_end) response.on_end(request, delivery);
    return response;
  }
  http::Response get(const std::string& target, const Fields& fields = {}) {
    return send(http::Method::get, target, fields);
  }

  sim::World world{{.seed = 3}};
  sim::SimExecutor executor{world, "loop"};
  sim::SimClock clock{world, "node"};
  registry::Registry& registry;
  FakeAuthenticator users;
  RecordingLog log;
  metrics::ServerMetrics metrics{{.version = "t", .spec_version = "1.1.1", .commit = ""}};
  std::function<bool()> ready;
  Options options;
  http::Handler handler;
};

inline std::string header(const http::Response& response, std::string_view name) {
  return std::string(response.headers.get(name).value_or("(absent)"));
}

inline std::string text_of(const http::Response& response) {
  if (const auto* text = std::get_if<std::string>(&response.body)) return *text;
  if (const auto* text = std::get_if<std::shared_ptr<const std::string>>(&response.body)) return **text;
  return "";
}

// Expects this status and a body in the specification's format with this error code.
inline void expect_error(const http::Response& response, int status, std::string_view code) {
  EXPECT_EQ(response.status, status) << text_of(response);
  EXPECT_EQ(header(response, "Content-Type"), "application/json");
  const std::string start = R"({"errors":[{"code":")" + std::string(code) + "\"";
  EXPECT_EQ(text_of(response).substr(0, start.size()), start);
}

}  // namespace hansa::api::testing
