#include "host/admin/trust_verbs.h"

#include <utility>
#include <vector>

#include "base/crypto/base64.h"
#include "base/json.h"

namespace hansa::admin {

io::Task<Result<std::string>> answer_trust(trust::KeyStore& keys, std::string request) {
  const auto json = parse_json(request);
  if (!json.is_object()) co_return make_error(ErrorCode::invalid, "the request is malformed or too long");
  const auto text = [&json](const char* name) { return json_string(json, name); };
  const trust::Actor actor{.address = "admin socket"};
  const std::string verb = text("verb");
  const auto store = trust::parse_store(text("store"));
  auto content = crypto::base64_decode(text("content"));
  Result<std::vector<trust::Key>> concerned =
      make_error(ErrorCode::invalid, "this server does not know the request; it may run an older version");
  if (verb == "list") {
    concerned = co_await keys.list();
  } else if (verb == "add" && store && content) {
    concerned = co_await keys.add(*store, *std::move(content), text("name"), actor);
  } else if (verb == "remove" && (store || text("store").empty())) {
    concerned = co_await keys.remove(text("id"), store, actor);
  }
  if (!concerned) co_return std::move(concerned).error();
  co_return trust::keys_json(*concerned);
}

}  // namespace hansa::admin
