#include "host/api/admin/route.h"

#include <gtest/gtest.h>

#include <array>

#include "base/io/wait.h"
#include "host/api/admin/first_loop.h"
#include "host/api/admin/serve.h"
#include "host/api/admin/stream.h"
#include "host/api/testing/fixture.h"
#include "host/api/testing/memory_registry.h"

namespace hansa::api::route_test {
namespace {

struct Echo {
  std::string a = {};
  std::string b = {};
  unsigned count = 0;
  oci::Tag tag = {};
};
void for_fields(Is<Echo> auto& self, auto field) {
  field("a", self.a);
  field("b", self.b);
  field.sparse("count", self.count);
  field("tag", self.tag);
}

class AdminRoutes : public ::testing::Test {
 protected:
  static constexpr http::Method post = http::Method::post;
  static constexpr std::chrono::seconds second{1};

  void TearDown() override {
    sim::run(fixture.world, first_executor, first_loop.handlers.close());
    sim::run(fixture.world, first_executor, first_loop.operations.close());
  }

  void serve(const Route& route) {
    Services services = fixture.services();
    services.audit = &audit_log;
    services.first_loop = &first_loop;
    local = make_local_handler(services, {route});
    fixture.handler = make_handler(services, {route});
  }
  // Serves a handler that takes `time`, and then records an audit event.
  void serve_slow(const OperationInfo& operation, io::Duration time) {
    serve(api::serve(Operation<Nothing, Nothing>{operation}, [this, time](AdminCall& call) -> Reply<Nothing> {
      on_first = first_executor.on_this_thread();
      HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(time));
      call.audit("done", "x");
      co_return Nothing{};
    }));
  }
  void serve_stream(const LongWork<Json>& work) {
    serve(api::serve(Operation<Nothing, Stream<Json>>{change},
                     [work](AdminCall&) -> Result<LongWork<Json>> { return work; }));
  }
  // Makes the client of each later request leave after a second.
  void leave_early() {
    fixture.handler = [inner = fixture.handler](http::Request& request) -> io::Task<http::Response> {
      io::TaskContext& context = co_await io::current_context();
      const io::TimerId timer = context.executor().start_timer(second, [&context] { context.cancel(); });
      http::Response response = co_await inner(request);
      context.executor().cancel_timer(timer);
      co_return response;
    };
  }

  http::Response send(const std::string& target = "/x", const std::string& body = "") {
    return fixture.send(post, target, {{"Authorization", "alice"}}, body, true);
  }
  template <class T>
  T await(io::Task<T> task) {
    return sim::run(fixture.world, fixture.executor, std::move(task));
  }
  static std::shared_ptr<io::ByteSource> source_of(const http::Response& response) {
    return std::get<http::StreamBody>(response.body).source;
  }
  std::string streamed() { return await(io::read_to_end(source_of(send()), 64 * MiB)).value(); }

  const OperationInfo change{.method = post, .path = "/x", .need = Need::full_admin, .modes = catalog::modes::all};
  testing::MemoryRegistry registry;
  testing::Fixture fixture{registry};
  sim::SimExecutor first_executor{fixture.world, "first"};
  FirstLoop first_loop{first_executor};
  testing::RecordingLog audit_log;
  http::Handler local;
  bool on_first = false;
};

TEST_F(AdminRoutes, DecodesTheRequestAndRefusesOtherFields) {
  const auto echo = [](AdminCall&, Echo request) -> Reply<Echo> { co_return request; };
  const auto refused = [this](const std::string& query, const std::string& body) {
    return json_string(parse_json(testing::text_of(send("/x/p/y/q" + query, body)))["errors"][0]["detail"], "field");
  };
  const std::string echoed = R"({"a":"p","b":"q","count":7,"tag":"v1"})";
  Operation<Echo, Echo> operation{
      {.method = post, .path = "/x/{a}/y/{b}", .need = Need::admin, .modes = catalog::modes::all, .body_limit = 100}};
  serve(api::serve(operation, echo));
  const std::string good = R"({"count":7,"tag":"v1"})";
  EXPECT_EQ(testing::text_of(send("/x/p/y/q", good)), echoed);
  for (const char* body : {"", R"({"tag":1})", R"({"tag":"a b"})"}) EXPECT_EQ(refused("", body), "tag");
  EXPECT_EQ(refused("?count=7", good), "count");
  EXPECT_EQ(refused("", R"({"tga":"v1"})"), "tga");
  EXPECT_EQ(refused("", R"({"a":"other","tag":"v1"})"), "a");
  EXPECT_EQ(refused("", "[]"), "body");
  const std::string deep = std::string(max_admin_body_depth, '[') + std::string(max_admin_body_depth, ']');
  EXPECT_EQ(refused("", R"({"tag":)" + deep + "}"), "body");
  EXPECT_EQ(send("/x/p/y/q", good + std::string(100, ' ')).status, 413);

  operation.input = Input::query;
  serve(api::serve(operation, echo));
  EXPECT_EQ(testing::text_of(send("/x/p/y/q?count=7&tag=v1")), echoed);
  for (const std::string count : {"-1", "", "1&count=1"}) EXPECT_EQ(refused("?tag=v1&count=" + count, ""), "count");
  EXPECT_EQ(refused("?tag=v1&dryRun=true", ""), "dryRun");
  EXPECT_EQ(refused("?tag=v1", R"({"count":7})"), "count");
}

TEST_F(AdminRoutes, GuardRefusesBeforeAWrongField) {
  const auto handler = [](AdminCall&) -> Reply<Nothing> { co_return Nothing{}; };
  const auto guard = [](AdminCall&) -> Result<void> { return make_error(ErrorCode::denied, Subject::request, "no"); };
  serve(api::serve(Operation<Nothing, Nothing>{change}, handler, guard));
  EXPECT_EQ(send("/x?unknown=1", R"({"unknown":1})").status, 403);
}

TEST_F(AdminRoutes, ChecksTheNeedAgainAfterTheBody) {
  struct RevokingBody final : io::ByteSource {
    testing::FakePolicy* rights = nullptr;
    io::Task<Result<std::size_t>> read(Bytes) override {
      rights->anonymous_all = false;
      co_return std::size_t{0};
    }
  } body;
  body.rights = fixture.users.rights.get();
  serve_slow({.method = post, .path = "/v2/{name}/x", .need = Need::push, .modes = catalog::modes::all}, second);
  EXPECT_EQ(fixture.send(post, "/v2/app/x").status, 200);
  fixture.handler = [&body, inner = fixture.handler](http::Request& request) {
    request.body = &body;
    return inner(request);
  };
  EXPECT_EQ(fixture.send(post, "/v2/app/x").status, 403);
}

TEST_F(AdminRoutes, LocalRouteAnswersOnlyTheOperatorWhoIsAudited) {
  serve_slow({.method = post, .path = "/x", .need = Need::local, .modes = catalog::modes::all}, second);
  EXPECT_EQ(send().status, 404);
  fixture.handler = local;
  EXPECT_EQ(fixture.send(post, "/x").status, 200);
  ASSERT_EQ(audit_log.lines.size(), 2U);
  EXPECT_EQ(audit_log.lines[0].fields["method"], "command_line");
  EXPECT_EQ(audit_log.lines[1].fields["subject"], "local operator");
}

TEST_F(AdminRoutes, ChangeOutlastsItsClientForALimitedTime) {
  serve_slow(change, 20 * second);
  leave_early();
  EXPECT_EQ(send().status, 200);
  EXPECT_EQ(audit_log.lines.size(), 2U);
  serve_slow(change, 3600 * second);
  EXPECT_EQ(send().status, 200);
  leave_early();
  EXPECT_EQ(send().status, status_client_left);
  EXPECT_EQ(audit_log.lines.back().fields["status"], "499");
}

TEST_F(AdminRoutes, ChangeDoesNotOutlastAnOverdueShutdown) {
  serve_slow(change, 20 * second);
  leave_early();
  fixture.executor.set_stop_overdue();
  EXPECT_EQ(send().status, status_client_left);
  EXPECT_EQ(audit_log.lines.back().fields["status"], "499");
}

TEST_F(AdminRoutes, QueryOnTheFirstLoopEndsWithItsClient) {
  serve_slow({.method = post,
              .path = "/x",
              .need = Need::admin,
              .modes = catalog::modes::all,
              .read_only = true,
              .first_loop = true},
             20 * second);
  EXPECT_EQ(send().status, 200);
  EXPECT_TRUE(on_first);
  leave_early();
  EXPECT_EQ(send().status, status_client_left);
}

TEST_F(AdminRoutes, FullQueueDelaysNeitherOtherRanksNorQueries) {
  using Rank = AdminLimits::Rank;
  AdminLimits limits;
  std::vector<AdminLimits::Turn> turns;
  for (std::size_t i = 0; i < max_admin_requests; ++i) {
    if (i == max_admin_requests_per_caller) {
      EXPECT_FALSE(await(limits.take_turn("0", Rank::anonymous, true)));
    }
    turns.push_back(
        await(limits.take_turn(std::to_string(i / max_admin_requests_per_caller), Rank::anonymous, true)).value());
  }
  EXPECT_EQ(await(limits.take_turn("new", Rank::anonymous, true)).error().code, ErrorCode::too_many);
  EXPECT_TRUE(await(limits.take_turn("0", Rank::user, true)));
  EXPECT_TRUE(await(limits.take_turn("0", Rank::admin, true)));
  EXPECT_TRUE(await(limits.take_turn("0", Rank::anonymous, false)));
}

TEST_F(AdminRoutes, StreamHasProgressKeepAliveItemsAndResult) {
  serve_stream([](Progress& progress) -> Reply<Json> {
    progress.update(1);
    progress.update(2);
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(stream_keep_alive + 2 * second));
    progress.add("a");
    co_return Json(3);
  });
  EXPECT_EQ(streamed(), "{\"progress\":2}\n{}\n{\"item\":\"a\"}\n{\"result\":3}\n");
}

TEST_F(AdminRoutes, StreamShowsFilePathsOnlyToTheOperator) {
  serve_stream([](Progress&) -> Reply<Json> { co_return make_error(ErrorCode::io, "/var/lib/a is unreadable"); });
  EXPECT_EQ(json_number(parse_json(streamed())["error"], "status"), 500U);
  EXPECT_FALSE(streamed().contains("/var/lib/a"));
  fixture.handler = local;
  EXPECT_TRUE(streamed().contains("/var/lib/a"));
}

TEST_F(AdminRoutes, StreamCountsTheItemsThatItDrops) {
  serve_stream([](Progress& progress) -> Reply<Json> {
    progress.add(std::string(max_unread_stream_bytes, 'a'));
    progress.add("b");
    co_return Json(0);
  });
  EXPECT_TRUE(streamed().ends_with("a\"}\n{\"omitted\":1}\n{\"result\":0}\n"));
}

TEST_F(AdminRoutes, OperationEndsWithItsReader) {
  serve_stream([](Progress&) -> Reply<Json> {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(3600 * second));
    co_return Json(0);
  });
  auto source = source_of(send());
  std::array<std::byte, 1> first{};
  ASSERT_TRUE(await(source->read(first)));
  ASSERT_TRUE(await(io::sleep_for(second)));
  EXPECT_EQ(first_loop.operations.running(), 1U);
  source.reset();
  ASSERT_TRUE(await(io::sleep_for(second)));
  EXPECT_EQ(first_loop.operations.running(), 0U);
}

TEST_F(AdminRoutes, OperationOutlastsAnOutageButEndsWithItsLoginWhileUnread) {
  serve_stream([](Progress&) -> Reply<Json> {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(3600 * second));
    co_return Json(0);
  });
  const Result<auth::Admission> revoked = make_error(ErrorCode::unauthenticated, "revoked");
  const Result<auth::Admission> demoted =
      auth::Admission{.access = auth::Access({}, fixture.users.rights), .privileges = {.account = true}};
  for (const auto& ended : {revoked, demoted}) {
    fixture.users.answer.reset();
    const auto source = source_of(send());
    std::array<std::byte, 1> first{};
    ASSERT_TRUE(await(source->read(first)));
    fixture.users.answer.emplace(make_error(ErrorCode::unavailable, "outage"));
    ASSERT_TRUE(await(io::sleep_for(3 * stream_login_interval)));
    ASSERT_EQ(first_loop.operations.running(), 1U);
    EXPECT_EQ(fixture.users.last.facts().peer_address, "192.0.2.1");
    fixture.users.answer.emplace(ended);
    ASSERT_TRUE(await(io::sleep_for(stream_login_interval + second)));
    EXPECT_EQ(first_loop.operations.running(), 0U);
    EXPECT_TRUE(await(io::read_to_end(source, MiB)).value().contains("lost its rights"));
  }
}

TEST_F(AdminRoutes, OperationOutlastsTheTokenOfAWorkload) {
  serve_stream([](Progress&) -> Reply<Json> {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(3 * stream_login_interval));
    co_return Json("finished");
  });
  auth::Identity job{.user = "alice", .groups = {}};
  job.method = auth::Method::workload;
  job.claims = std::make_shared<const std::string>(R"({"exp":0})");
  fixture.users.answer.emplace(auth::Admission{.access = auth::Access(job, fixture.users.rights),
                                               .login = {.identity = job},
                                               .privileges = {.account = true, .admin = true}});
  const auto source = source_of(send());
  fixture.users.answer.emplace(make_error(ErrorCode::unauthenticated, "expired"));
  EXPECT_TRUE(await(io::read_to_end(source, MiB)).value().contains("finished"));
}

TEST_F(AdminRoutes, OperationEndsIfAnExchangedTokenIsRevokedAfterTheWorkloadsOwnHasExpired) {
  serve_stream([](Progress&) -> Reply<Json> {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(3 * stream_login_interval));
    co_return Json("finished");
  });
  auth::Login job{.identity = {.user = "alice", .groups = {}, .method = auth::Method::workload}};
  job.identity.claims = std::make_shared<const std::string>(R"({"exp":0})");
  job.exchange = {.issuer = "https://ci", .lifetime = std::chrono::hours(1), .issued = fixture.clock.wall()};
  fixture.users.answer.emplace(auth::Admission{.access = auth::Access(job.identity, fixture.users.rights),
                                               .login = job,
                                               .privileges = {.account = true, .admin = true}});
  const auto source = source_of(send());
  fixture.users.answer.emplace(make_error(ErrorCode::unauthenticated, "revoked"));
  EXPECT_FALSE(await(io::read_to_end(source, MiB)).value().contains("finished"));
}

TEST_F(AdminRoutes, LongOperationsAreLimitedOnlyOnTheNetwork) {
  serve_stream([](Progress&) -> Reply<Json> { co_return Json(0); });
  std::vector<http::Response> open;
  while (open.size() < max_long_operations) EXPECT_EQ(open.emplace_back(send()).status, 200);
  EXPECT_EQ(send().status, 429);
  fixture.handler = local;
  while (open.size() <= 2 * max_long_operations) EXPECT_EQ(open.emplace_back(send()).status, 200);
}

}  // namespace
}  // namespace hansa::api::route_test
