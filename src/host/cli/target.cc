#include "host/cli/target.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <sys/file.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <utility>

#include "base/io/asio/posix_disk.h"
#include "host/cli/command_parts.h"
#include "net/pki/files.h"

namespace hansa::cli {

bool is_loopback(const cloud::Endpoint& endpoint) {
  const std::string host = endpoint.host();
  in_addr address{};
  return host == "localhost" || host == "[::1]" ||
         (host.starts_with("127.") && ::inet_pton(AF_INET, host.c_str(), &address) == 1);
}

Result<cloud::Endpoint> parse_registry(const std::string& text) {
  auto endpoint = cloud::parse_endpoint(text);
  if (!endpoint) return std::move(endpoint).error().with_context("the name of the registry");
  if (endpoint->is_https() || is_loopback(*endpoint)) return endpoint;
  return make_error(ErrorCode::invalid,
                    endpoint->url() +
                        ": http:// would send your login unencrypted, and is allowed only for loopback hosts; "
                        "use HTTPS, or run the command on a node with its configuration file");
}

std::string registry_name(const cloud::Endpoint& endpoint) {
  return endpoint.is_https() ? endpoint.authority + endpoint.path : endpoint.url();
}

std::string logins_file() {
  const std::string file = environment_value("HANSA_LOGINS_FILE");
  return absolute_path(file.empty() ? user_config_directory() + "/hansa/logins.json" : file);
}

Result<void> change_logins(const std::function<Result<void>(Json&)>& change) {
  const auto disk = io::asio::posix_disk();
  const std::string file = logins_file();
  const std::string directory = std::filesystem::path(file).parent_path().string();
  HANSA_RETURN_IF_ERROR(disk->make_directories(directory));
  // The lock is on the directory, because the file is replaced. Unlike Disk::lock(), this call waits.
  const std::unique_ptr<DIR, int (*)(DIR*)> lock(::opendir(directory.c_str()), ::closedir);
  if (!lock || ::flock(::dirfd(lock.get()), LOCK_EX) != 0) return errno_error(errno, directory);
  HANSA_TRY(Json logins, read_login_file(file));
  if (!logins["registries"].is_object()) logins["registries"] = Json::object();
  HANSA_RETURN_IF_ERROR(change(logins));
  return pki::replace_file(*disk, file, format_json_file(logins), io::OpenMode::create_private);
}

Result<std::string> default_registry() {
  if (const char* const variable = std::getenv("HANSA_REGISTRY")) {
    if (*variable != '\0') return std::string(variable);
    return make_error(ErrorCode::invalid, "HANSA_REGISTRY is empty; set it to a registry, or unset it");
  }
  HANSA_TRY(const Json logins, read_login_file(logins_file()));
  return json_string(logins, "default");
}

Result<Remote> remembered_remote(const std::string& registry, io::HttpTls given) {
  HANSA_TRY(const cloud::Endpoint endpoint, parse_registry(registry));
  HANSA_TRY(const Json logins, read_login_file(logins_file()));
  const Json& entry = json_member(json_member(logins, "registries"), registry_name(endpoint));
  Remote remote{.endpoint = endpoint, .tls = std::move(given)};
  if (const auto ca = find_json_string(entry, "caFile"); ca && remote.tls.ca_files.empty()) remote.tls.ca_files = {*ca};
  if (!remote.tls.certificate_file.empty()) return remote;
  remote.tls.certificate_file = json_string(entry, "certFile");
  remote.tls.key_file = json_string(entry, "keyFile");
  remote.login = {.encoded = json_string(entry, "auth"), .file = logins_file()};
  return remote;
}

Result<void> add_docker_login(Remote& remote) {
  if (!remote.login.encoded.empty() || !remote.tls.certificate_file.empty()) return {};
  HANSA_TRY(remote.login, find_docker_login(remote.endpoint.authority));
  return {};
}

}  // namespace hansa::cli
