#include <utility>

#include "base/strings.h"
#include "extensions/namespaces/setup/commands.h"
#include "host/server/data_directory.h"

namespace hansa::cli {

CLI::App* NamespaceTarget::add_to(CLI::App* verb) {
  CLI::Option* const registry = add_remote_options(*verb, remote);
  verb->add_option("CONFIG", config, "Configuration file of the running server")->excludes(registry);
  verb->add_flag("--json", json, "Print JSON");
  return verb;
}

Result<NamespaceClient> NamespaceClient::open(const NamespaceTarget& target) {
  NamespaceClient client;
  if (target.remote.registry.empty()) {
    HANSA_TRY(const config::Config config, load_or_default(target.config));
    client.root_ = server::node_directory(config);
  } else {
    HANSA_TRY(client.remote_, RemoteRegistry::open(target.remote));
  }
  return client;
}

Result<Json> NamespaceClient::send(const NamespaceCall& call) {
  if (!remote_) {
    return ask_in_json(root_, "namespaces",
                       {{"method", call.method},
                        {"path", call.path},
                        {"namespace", call.name},
                        {"robot", call.robot},
                        {"query", call.query},
                        {"body", call.body}});
  }
  std::string target = call.path;
  for (const auto& [parameter, value] : {std::pair("{namespace}", call.name), std::pair("{robot}", call.robot)}) {
    if (!target.contains(parameter)) continue;
    // Another text could select another route.
    if (value.contains('/') || !oci::RepositoryName::parse(value)) {
      return make_error(ErrorCode::invalid, "\"" + value + "\" is not a valid name");
    }
    target = strings::replace_all(target, parameter, value);
  }
  cloud::Query query;
  for (const auto& [name, value] : call.query.items()) query.emplace_back(name, value.get<std::string>());
  return remote_->request(call.method, query.empty() ? target : target + "?" + cloud::encode_query(query), call.body);
}

Result<Json> NamespaceClient::collect(NamespaceCall call, const char* list) {
  Json all = Json::array();
  while (true) {
    HANSA_TRY(const Json page, send(call));
    for (const Json& item : json_member(page, list)) {
      if (item.is_object()) all.push_back(item);
    }
    const std::string next = json_string(page, "next");
    if (next.empty()) return all;
    call.query["last"] = next;
  }
}

}  // namespace hansa::cli
