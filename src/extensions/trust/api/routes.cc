#include "extensions/trust/api/routes.h"

#include <utility>

#include "extensions/trust/api/operations.h"
#include "host/api/admin/serve.h"

namespace hansa::api {
namespace {

trust::Actor administrator(const Call& call) {
  return {.identity = call.caller.login.identity, .address = call.credentials.address};
}

// The declaration of each request permits only the names of stores.
template <class Upload>
Reply<answers::TrustKeyList> upload_keys(trust::KeyStore& keys, AdminCall& call, Upload request) {
  const trust::Store store = *trust::parse_store(request.store);
  HANSA_CO_TRY(const auto added, co_await keys.add(store, std::string(call.text), request.name, administrator(call)));
  co_return trust::describe_keys(added);
}

Reply<answers::TrustKeyList> add_keys(trust::KeyStore& keys, trust::Settings settings, AdminCall& call,
                                      requests::TrustUpload request) {
  HANSA_CO_TRY(answers::TrustKeyList answer, co_await upload_keys(keys, call, request));
  const bool for_cosign = trust::is_for_cosign(*trust::parse_store(request.store));
  if (!(for_cosign ? settings.cosign : settings.notation)) {
    const std::string tool = for_cosign ? "cosign" : "notation";
    answer.warning = "this has no effect until extensions.trust." + tool + " is true";
  }
  co_return answer;
}

Reply<answers::TrustKeyList> list_keys(trust::KeyStore& keys, AdminCall& /*call*/) {
  HANSA_CO_TRY(const auto all, co_await keys.list());
  co_return trust::describe_keys(all);
}

Reply<answers::TrustKeyList> remove_key(trust::KeyStore& keys, AdminCall& call, requests::TrustKeyRemoval request) {
  const auto store = trust::parse_store(request.store);
  HANSA_CO_TRY(const auto removed, co_await keys.remove(std::move(request.id), store, administrator(call)));
  co_return trust::describe_keys(removed);
}

}  // namespace

std::vector<Route> trust_routes(trust::KeyStore& keys, trust::Settings settings) {
  std::vector<Route> routes;
  const auto add = [&](const auto& operation, auto handler, auto... arguments) {
    routes.push_back(serve(operation, std::bind_front(handler, std::ref(keys), arguments...)));
  };
  if (settings.cosign) add(operations::trust_cosign_keys, upload_keys<requests::CosignUpload>);
  if (settings.notation) add(operations::trust_notation_certificates, upload_keys<requests::NotationUpload>);
  auto listing = operations::list_trust_keys;
  auto removal = operations::remove_trust_key;
  // An API key with the scope "admin" manages the trusted keys only once the configuration has enabled a tool.
  if (settings.enabled()) listing.need = removal.need = Need::admin;
  removal.input = Input::raw_body;  // Any body is ignored.
  add(listing, list_keys);
  add(removal, remove_key);
  add(operations::add_trust_keys, add_keys, settings);
  return routes;
}

std::vector<std::string> trust_endpoints(trust::Settings settings) {
  std::vector<std::string> paths;
  if (settings.notation) paths.emplace_back(operations::trust_notation_certificates.path);
  if (settings.cosign) paths.emplace_back(operations::trust_cosign_keys.path);
  return paths;
}

}  // namespace hansa::api
