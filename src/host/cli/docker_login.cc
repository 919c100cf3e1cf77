#include "extensions/users/setup/docker_login.h"

#include <unistd.h>

#include <cstdlib>
#include <optional>
#include <string_view>
#include <utility>

#include "base/crypto/base64.h"
#include "base/io/asio/posix_disk.h"
#include "base/io/asio/posix_process.h"
#include "base/json.h"
#include "net/cloud/exchange.h"

namespace hansa::cli {
namespace {

std::string docker_config_file() {
  const auto variable = [](const char* name) {
    const char* const value = std::getenv(name);
    return std::string(value != nullptr ? value : "");
  };
  if (std::string file = variable("REGISTRY_AUTH_FILE"); !file.empty()) return file;
  const std::string directory = variable("DOCKER_CONFIG");
  return (directory.empty() ? variable("HOME") + "/.docker" : directory) + "/config.json";
}

// Some tools store a URL instead of the host. podman also stores logins for parts of a registry, which do not count.
std::string login_in_file(const Json& config, const std::string& host) {
  for (const std::string& key : {host, "https://" + host, "http://" + host}) {
    std::string login = json_string(json_member(json_member(config, "auths"), key), "auth");
    if (!login.empty()) return login;
  }
  return {};
}

// Returns an empty string if the helper has no login.
io::Task<Result<std::string>> login_from_helper(std::string helper, std::string host) {
  const auto process = io::asio::posix_process();
  const std::string name = "docker-credential-" + helper;
  const std::optional<std::string> program = helper.contains('/') ? std::nullopt : process->find(name);
  if (!program)
    co_return make_error(ErrorCode::not_found, "docker keeps its logins with " + name + ", which is not in PATH");
  // The helper reads the host from its standard input, and needs the environment to reach the user's key ring.
  io::Command command{.program = "/bin/sh", .arguments = {"-c", R"(printf %s "$1" | "$0" get)", *program, host}};
  for (char** entry = environ; *entry != nullptr; ++entry) command.environment.emplace_back(*entry);
  HANSA_CO_TRY(const io::Exit exit, co_await process->run(std::move(command)));
  if (!exit.succeeded()) {
    if (exit.output.starts_with("credentials not found")) co_return std::string();  // The helpers' protocol says so.
    co_return make_error(ErrorCode::io, name + " failed: " + cloud::quote_provider(exit.output + exit.diagnostics));
  }
  const Json login = parse_json(exit.output);
  const std::string secret = json_string(login, "Secret");
  co_return secret.empty() ? secret : crypto::base64_encode(json_string(login, "Username") + ":" + secret);
}

}  // namespace

io::Task<Result<std::string>> docker_authorization(std::string host) {
  const std::string file = docker_config_file();
  const auto disk = io::asio::posix_disk();
  const auto text = co_await cloud::read_credential_file(*disk, file);
  if (!text && text.error().code != ErrorCode::not_found) co_return text.error();
  const Json config = parse_json(text.value_or("{}"));
  if (!config.is_object()) co_return make_error(ErrorCode::invalid, file + ": is not a JSON object");
  std::string helper = json_string(json_member(config, "credHelpers"), host);
  if (helper.empty()) helper = json_string(config, "credsStore");
  std::string login;
  if (!helper.empty()) {
    HANSA_CO_TRY(login, co_await login_from_helper(helper, host));
  }
  if (login.empty()) login = login_in_file(config, host);
  if (!login.empty()) co_return "Basic " + login;
  co_return make_error(ErrorCode::not_found, file + " has no login for " + host + "; run: docker login " + host);
}

}  // namespace hansa::cli
