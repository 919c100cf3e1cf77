#include "extensions/push_mirror/api/operations.h"

#include <fmt/core.h>

#include <functional>
#include <utility>

#include "extensions/push_mirror/api/reports.h"
#include "extensions/push_mirror/state/commits.h"
#include "host/api/api.h"
#include "host/api/body.h"
#include "host/api/caller.h"
#include "host/api/operations.h"

namespace hansa::push_mirror {
namespace {

using Outcome = io::Task<Result<Json>>;

Error bad_request(std::string message) {
  return make_error(ErrorCode::invalid, Subject::request, std::move(message));
}

// It also ends the delays of the items that have failed, such as a tag that waits for a signature.
io::Task<Result<RuleRecord>> request_check(const Rule& rule) {
  return edit_rule(rule, [](RuleRecord& record) { ++record.checks_requested; });
}

Outcome compare_sites(const Rule& rule, const Json& request) {
  const std::string text = json_string(request, "repository");
  if (text.empty()) co_return co_await report_repositories(rule);
  HANSA_CO_TRY(auto repository, oci::RepositoryName::parse(text));
  auto differences = co_await report_differences(rule, std::move(repository), json_string(request, "last"));
  if (differences || differences.error().code == ErrorCode::cancelled) co_return differences;
  // The target's 401 or 404 must not look like an answer about the caller.
  co_return make_error(ErrorCode::unavailable, "failed to compare " + text + ": " + differences.error().message);
}

Outcome resolve_conflicts(PushMirror& mirror, const Json& request) {
  const std::string keep = json_string(request, "keep");
  if (keep != "source" && keep != "target") co_return bad_request("keep must be source or target");
  const std::string image = json_string(request, "image");
  if (image.empty() != json_flag(request, "all")) co_return bad_request("name one image, or all conflicts");
  HANSA_CO_RETURN_IF_ERROR(co_await mirror.backlog.catch_up());
  std::vector<ItemId> ids;
  if (image.empty()) {
    ids = mirror.backlog.find([](const ItemId&, const auto& entry) { return entry.state == State::conflict; });
  } else {
    HANSA_CO_TRY(ImageName name, parse_image_name(image));
    ids.push_back(std::move(name.id));
  }
  HANSA_CO_TRY(const auto count, co_await edit_items(mirror.rule, ids, keep == "source" ? keep_source : keep_target));
  if (count == 0 && !image.empty()) co_return bad_request(image + " has no conflict; see the status");
  if (count > 0) HANSA_CO_RETURN_IF_ERROR(co_await request_check(mirror.rule));
  co_return Json{{"count", count}};
}

Outcome confirm_deletes(PushMirror& mirror, const Json& request) {
  HANSA_CO_RETURN_IF_ERROR(co_await mirror.backlog.catch_up());
  const std::vector<ItemId> ids = mirror.backlog.find(is_held);
  const bool keeps = json_flag(request, "keepTarget");
  if (!keeps && ids.size() != json_number(request, "count")) {
    co_return bad_request(fmt::format(
        "{0} deletes are waiting for {1}; see the status, then confirm them with --count {0}, or drop them with "
        "--keep-target",
        ids.size(), mirror.rule.settings.connection.urls.front()));
  }
  HANSA_CO_TRY(const auto count, co_await edit_items(mirror.rule, ids, keeps ? keep_target : allow_deletion));
  HANSA_CO_RETURN_IF_ERROR(co_await edit_rule(mirror.rule, [](RuleRecord& record) {
    record.holds_deletes = false;
    record.recent_deletes = 0;
  }));
  co_return Json{{"count", count}};
}

Outcome change_mirror(Service service, const std::string& operation, const Json& request) {
  const std::string name = json_string(request, "mirror");
  const auto mirror = service.mirrors.find(name);
  if (operation == "reset" && !name.contains('/')) {
    HANSA_CO_TRY(const bool found, co_await end_epoch(service.catalog, name, !mirror));
    if (found || mirror) co_return Json::object();
  }
  if (!mirror) co_return mirror.error();
  if (operation == "resolve") co_return co_await resolve_conflicts(**mirror, request);
  if (operation == "confirm-deletes") co_return co_await confirm_deletes(**mirror, request);
  if (operation != "check") co_return bad_request("there is no operation \"" + operation + "\"");
  HANSA_CO_RETURN_IF_ERROR(co_await request_check((*mirror)->rule));
  co_return Json::object();
}

Result<http::Response> as_response(Result<Json> answer) {
  HANSA_TRY(const Json json, std::move(answer));
  return api::status_response(format_json(json));
}

io::Task<Result<http::Response>> get_status(Service service, api::Call& /*call*/) {
  co_return as_response(co_await report_status(service.mirrors));
}

io::Task<Result<http::Response>> get_arrival(Service service, api::Call& call) {
  HANSA_CO_TRY(auto reference, oci::parse_reference(call.parameter));
  ItemValue expected;
  if (const auto digest = call.request.query.get("digest")) {
    HANSA_CO_TRY(expected, oci::Digest::parse(*digest));
  }
  co_return as_response(co_await report_arrival(service.mirrors, {call.repository, std::move(reference)}, expected));
}

io::Task<Result<http::Response>> post_operation(Service service, api::Call& call) {
  api::BodyMemory::Reservation memory(*call.services.bodies, call.credentials.client);
  HANSA_CO_TRY(const std::string body,
               co_await api::read_body(call.request, api::small_body, Subject::request, memory));
  HANSA_CO_RETURN_IF_ERROR(co_await api::renew_caller(call));
  co_return as_response(co_await run_operation(service, call.parameter, parse_json(body), call.access.identity().user));
}

}  // namespace

Result<ImageName> parse_image_name(std::string_view text) {
  const std::size_t at = text.find('@');
  const std::string_view named = text.substr(0, at);
  const std::size_t colon = named.find(':');
  const auto repository = oci::RepositoryName::parse(named.substr(0, colon));
  const auto tag = oci::Tag::parse(colon == std::string_view::npos ? "" : named.substr(colon + 1));
  const auto digest = oci::Digest::parse(at == std::string_view::npos ? "" : text.substr(at + 1));
  if (!repository || (!tag && !digest) || tag.has_value() != named.contains(':') ||
      digest.has_value() != text.contains('@')) {
    return bad_request("the image must be REPOSITORY:TAG or REPOSITORY@DIGEST, without the registry");
  }
  if (!tag) return ImageName{{*repository, *digest}};
  return ImageName{{*repository, *tag}, digest ? ItemValue(*digest) : std::nullopt};
}

io::Task<Result<Json>> run_operation(Service service, std::string operation, Json request, std::string user) {
  if (!request.is_object()) co_return bad_request("the request must be a JSON object");
  if (operation == "status") co_return co_await report_status(service.mirrors);
  if (operation == "arrival") {
    HANSA_CO_TRY(ImageName name, parse_image_name(json_string(request, "image")));
    co_return co_await report_arrival(service.mirrors, std::move(name.id), name.expected);
  }
  if (operation == "compare") {
    HANSA_CO_TRY(const auto mirror, service.mirrors.find(json_string(request, "mirror")));
    co_return co_await compare_sites(mirror->rule, request);
  }
  Result<Json> answer = co_await change_mirror(service, operation, request);
  if (!answer && (answer.error().code == ErrorCode::invalid || answer.error().code == ErrorCode::not_found))
    co_return answer;
  // A change can take many commits, so one that was interrupted may have had an effect.
  service.log.info(answer ? "changed a push mirror" : "failed to finish a change of a push mirror",
                   {{"operation", operation}, {"request", format_json(request)}, {"user", user}});
  co_return answer;
}

std::vector<api::Route> routes(Service service) {
  return {{.pattern = admin_path, .need = api::Need::admin, .handler = std::bind_front(get_status, service)},
          {.method = http::Method::post,
           .pattern = "/v2/_hansa/admin/push-mirrors/{operation}",
           .need = api::Need::admin,
           .handler = std::bind_front(post_operation, service)},
          {.pattern = "/v2/{name}/_hansa/push-mirrors/{reference}",
           .need = api::Need::read,
           .handler = std::bind_front(get_arrival, service),
           .implies_existence = false}};
}

}  // namespace hansa::push_mirror
