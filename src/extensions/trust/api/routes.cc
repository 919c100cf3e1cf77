#include "extensions/trust/api/routes.h"

#include <optional>
#include <utility>

#include "host/api/api.h"
#include "host/api/body.h"
#include "host/api/caller.h"

namespace hansa::api {
namespace {

using Answer = io::Task<Result<http::Response>>;

constexpr const char* cosign_path = "/v2/_zot/ext/cosign";
constexpr const char* notation_path = "/v2/_zot/ext/notation";
constexpr const char* keys_path = "/v2/_hansa/admin/trust-keys";

Error bad_parameter(std::string message) {
  return make_error(ErrorCode::invalid, Subject::request, std::move(message));
}

Result<http::Response> keys_response(Result<std::vector<trust::Key>> found) {
  HANSA_TRY(const auto keys, std::move(found));
  http::Response response = json_response(trust::keys_json(keys));
  response.headers.add("Cache-Control", "no-store");
  response.headers.add("X-Content-Type-Options", "nosniff");
  return response;
}

trust::Actor administrator(const Call& call) {
  return {.identity = call.caller.login.identity, .address = call.credentials.address};
}

Answer upload(trust::KeyStore& keys, Call& call, trust::Store store) {
  BodyMemory::Reservation memory(*call.services.bodies, call.credentials.client);
  HANSA_CO_TRY(std::string body, co_await read_body(call.request, trust::max_upload_bytes, Subject::request, memory));
  HANSA_CO_RETURN_IF_ERROR(co_await renew_caller(call));
  std::string name(call.request.query.get("name").value_or(""));
  co_return keys_response(co_await keys.add(store, std::move(body), std::move(name), administrator(call)));
}

Answer upload_public_key(trust::KeyStore& keys, Call& call) {
  const auto store = trust::parse_store(call.request.query.get("truststoreType").value_or("cosign"));
  if (!store || !trust::is_for_cosign(*store)) {
    co_return bad_parameter("the parameter truststoreType must be cosign, cosignCa, sigstoreRoot or identity");
  }
  co_return co_await upload(keys, call, *store);
}

Answer upload_certificates(trust::KeyStore& keys, Call& call) {
  const auto store = trust::parse_store(call.request.query.get("truststoreType").value_or("ca"));
  if (!store || trust::is_for_cosign(*store)) {
    co_return bad_parameter("the parameter truststoreType must be ca, signingAuthority or tsa");
  }
  co_return co_await upload(keys, call, *store);
}

Answer list_keys(trust::KeyStore& keys, Call& /*call*/) {
  co_return keys_response(co_await keys.list());
}

Answer remove_key(trust::KeyStore& keys, Call& call) {
  const auto store_name = call.request.query.get("store");
  const auto store = store_name ? trust::parse_store(*store_name) : std::nullopt;
  if (store_name && !store) co_return bad_parameter("the parameter store must be that of a listed key");
  std::string id(call.request.query.get("id").value_or(""));
  co_return keys_response(co_await keys.remove(std::move(id), store, administrator(call)));
}

}  // namespace

std::vector<Route> trust_routes(trust::KeyStore& keys, trust::Settings settings) {
  std::vector<Route> routes;
  if (!settings.enabled()) return routes;
  const auto add = [&](http::Method method, const char* path, Answer (*handler)(trust::KeyStore&, Call&)) {
    routes.push_back({.method = method,
                      .pattern = path,
                      .need = Need::admin,
                      .handler = [&keys, handler](Call& call) { return handler(keys, call); },
                      .body_limit = trust::max_upload_bytes});
  };
  if (settings.cosign) add(http::Method::post, cosign_path, upload_public_key);
  if (settings.notation) add(http::Method::post, notation_path, upload_certificates);
  add(http::Method::get, keys_path, list_keys);
  add(http::Method::del, keys_path, remove_key);
  return routes;
}

std::vector<std::string> trust_endpoints(trust::Settings settings) {
  std::vector<std::string> paths;
  if (settings.notation) paths.emplace_back(notation_path);
  if (settings.cosign) paths.emplace_back(cosign_path);
  return paths;
}

}  // namespace hansa::api
