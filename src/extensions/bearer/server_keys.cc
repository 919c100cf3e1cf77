#include "extensions/bearer/server_keys.h"

#include <fmt/core.h>

#include <string>
#include <utility>

#include "base/json.h"
#include "net/aws/credential_plan.h"
#include "net/aws/json_client.h"
#include "net/jose/refreshing_cache.h"

namespace hansa::bearer {
namespace {

class FixedKeys final : public ServerKeys {
 public:
  explicit FixedKeys(jose::KeySet keys) : keys_(std::make_shared<const jose::KeySet>(std::move(keys))) {}

  io::Task<Result<KeyVersion>> verify(const jose::Token& token) override {
    HANSA_CO_RETURN_IF_ERROR(jose::verify_signature(token, *keys_));
    co_return version();
  }
  KeyVersion version() override { return keys_; }

 private:
  const std::shared_ptr<const jose::KeySet> keys_;
};

class SecretKeys final : public ServerKeys {
 public:
  SecretKeys(const cloud::DriverPorts& ports, aws::ServiceEndpoint target, const SecretSettings& settings)
      : log_(ports.log),
        name_(settings.name),
        service_(ports, {.target = std::move(target)},
                 {.version = "1.1", .target_prefix = "secretsmanager", .exceptions = {}}),
        cache_(ports.clock, ports.log, service_.target().endpoint.url(), settings.refresh_interval,
               [this] { return fetch(); }) {}

  io::Task<Result<KeyVersion>> verify(const jose::Token& token) override {
    const auto check = [&token](const jose::KeySet& keys) { return jose::verify_signature(token, keys); };
    HANSA_CO_TRY(KeyVersion keys, co_await cache_.get_passing(check));
    co_return keys;
  }
  KeyVersion version() override { return cache_.fresh(); }

 private:
  io::Task<Result<jose::KeySet>> fetch() {
    Json input = {{"SecretId", name_}};
    HANSA_CO_TRY(const Json output, co_await service_.call("GetSecretValue", std::move(input), {}));
    co_return parse_secret(json_text(output, "SecretString"));
  }

  Result<jose::KeySet> parse_secret(const std::string& text) const {
    const Json entries = parse_json(text);
    if (!entries.is_object() || entries.size() > jose::max_keys) {
      return make_error(ErrorCode::invalid,
                        fmt::format("the secret {} must be a JSON object that maps at most {} key ids to public keys",
                                    name_, jose::max_keys));
    }
    jose::KeySet all;
    for (const auto& entry : entries.items()) {
      Result<jose::KeySet> keys = jose::parse_keys(json_text(entries, entry.key()));
      if (!keys) {
        // Failing would keep the previous keys, including one that the same change withdraws.
        log_.warn("skipped a key of the token server",
                  {{"secret", name_}, {"key_id", entry.key()}, {"error", keys.error().message}});
        continue;
      }
      for (jose::PublicKey& key : *keys) {
        key.id = entry.key();
        all.push_back(std::move(key));
      }
    }
    return all;
  }

  Logger& log_;
  const std::string name_;
  aws::JsonClient service_;
  jose::RefreshingCache<jose::KeySet> cache_;
};

}  // namespace

Result<std::shared_ptr<ServerKeys>> fixed_keys(std::string_view text) {
  HANSA_TRY(jose::KeySet keys, jose::parse_keys(text));
  if (keys.size() == 1) keys.front().id.clear();  // zot uses its only key whatever id a token names.
  return std::make_shared<FixedKeys>(std::move(keys));
}

Result<std::shared_ptr<ServerKeys>> secret_keys(const cloud::DriverPorts& ports, const SecretSettings& settings) {
  HANSA_TRY(const auto environment, aws::Environment::load(ports));
  const aws::Setting region{settings.region, "http.auth.bearer.awsSecretsManager.region"};
  HANSA_TRY(aws::ServiceEndpoint target,
            aws::resolve_target({.service = "secretsmanager", .region = region}, environment));
  HANSA_RETURN_IF_ERROR(aws::plan_credentials(environment, target));
  return std::make_shared<SecretKeys>(ports, std::move(target), settings);
}

}  // namespace hansa::bearer
