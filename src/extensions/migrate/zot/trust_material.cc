#include "extensions/migrate/zot/trust_material.h"

#include <fmt/core.h>

#include <utility>

#include "base/crypto/base64.h"
#include "base/json.h"
#include "net/aws/json_client.h"
#include "net/pki/files.h"

namespace hansa::importer::zot {
namespace {

constexpr const char* cosign_secret_description = "cosign public key";
constexpr std::size_t max_secret_pages = 100;

// zot has one trust store of each type, with a fixed name.
std::string notation_store_path(trust::Store store) {
  return std::string(to_string(store)) + "/default";
}

Error too_many_trust_entries(const std::string& where) {
  return make_error(ErrorCode::too_large, fmt::format("{} has more than {} entries", where, max_trust_entries));
}

// The service's filters match words and prefixes. Only an exact match shows that zot created the secret.
bool belongs_to(const Json& secret, trust::Store store) {
  if (store == trust::Store::cosign) return json_text(secret, "Description") == cosign_secret_description;
  return json_text(secret, "Name").starts_with(notation_store_path(store) + "/");
}

io::Task<Result<std::vector<std::string>>> list_trust_secrets(aws::JsonClient& service, trust::Store store) {
  const bool cosign = store == trust::Store::cosign;
  Json filter = {{"Key", cosign ? "description" : "name"}};
  filter["Values"].push_back(cosign ? std::string(cosign_secret_description) : notation_store_path(store));
  Json input = {{"MaxResults", 100}};
  input["Filters"].push_back(std::move(filter));
  std::vector<std::string> names;
  for (std::size_t pages = 0; pages < max_secret_pages && names.size() <= max_trust_entries; ++pages) {
    HANSA_CO_TRY(const Json page, co_await service.call("ListSecrets", input, {}));
    for (const Json& secret : json_member(page, "SecretList")) {
      if (belongs_to(secret, store)) names.push_back(json_text(secret, "Name"));
    }
    const std::string token = json_text(page, "NextToken");
    if (token.empty()) co_return names;
    input["NextToken"] = token;
  }
  co_return too_many_trust_entries("the list of secrets");
}

}  // namespace

Result<std::vector<TrustEntry>> read_trust_files(io::Disk& disk, const std::string& root, trust::Store store) {
  const std::string directory =
      root + (store == trust::Store::cosign ? "/_cosign" : "/_notation/truststore/x509/" + notation_store_path(store));
  std::vector<TrustEntry> entries;
  auto files = disk.list(directory);
  if (!files && files.error().code == ErrorCode::not_found) return entries;
  if (!files) return std::move(files).error();
  if (files->size() > max_trust_entries) return too_many_trust_entries(directory);
  for (const io::DirectoryEntry& file : *files) {
    // A mounted Kubernetes secret has links such as "..data" beside its files.
    if (file.directory || file.name.starts_with("..")) continue;
    const std::string path = directory + "/" + file.name;
    entries.push_back({.location = path, .content = pki::read_file(disk, path)});
  }
  return entries;
}

io::Task<Result<std::vector<TrustEntry>>> read_trust_secrets(const cloud::DriverPorts& ports, aws::Setting region,
                                                             aws::Setting endpoint, trust::Store store) {
  HANSA_CO_TRY(const auto environment, aws::Environment::load(ports));
  const aws::TargetSettings settings{.service = "secretsmanager", .region = region, .endpoint = endpoint};
  HANSA_CO_TRY(aws::ServiceEndpoint target, aws::resolve_target(settings, environment));
  aws::JsonClient service(ports, {.target = std::move(target)},
                          {.version = "1.1", .target_prefix = "secretsmanager", .exceptions = {}});
  HANSA_CO_TRY(const auto names, co_await list_trust_secrets(service, store));
  std::vector<TrustEntry> entries;
  for (const std::string& name : names) {
    Json input = {{"SecretId", name}};
    HANSA_CO_TRY(const Json secret, co_await service.call("GetSecretValue", std::move(input), {}));
    auto content = crypto::base64_decode(json_text(secret, "SecretString"));
    entries.push_back({.location = name, .content = make_error(ErrorCode::invalid, "the secret is not in base64")});
    if (content) entries.back().content = *std::move(content);
  }
  co_return entries;
}

}  // namespace hansa::importer::zot
