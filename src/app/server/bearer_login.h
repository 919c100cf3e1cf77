// Connects http.auth.bearer to the server: the tokens of a token server, workload identities and /zot/auth/token.
//
// A reload reads the key file again and forgets the verified tokens. It keeps the keys that were fetched from an
// unchanged source, so that a reload during that source's outage refuses no client.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "app/server/login_feature.h"
#include "base/io/asio/posix_disk.h"
#include "base/io/http_client.h"
#include "base/mutex.h"
#include "extensions/bearer/api/token_endpoint.h"
#include "extensions/bearer/server_keys.h"
#include "extensions/bearer/token_method.h"
#include "net/jose/issuer.h"

namespace hansa::server {

// Fails if a file that the settings name would prevent a start. Blocks, but contacts no server.
Result<void> check_bearer_files(const bearer::Settings& settings);

// It must be configured after the features that add password verifiers.
class BearerLogin final : public LoginFeature {
 public:
  explicit BearerLogin(const LoginPorts& ports) : ports_(ports) {}

  Result<void> configure(const config::Config& config, auth::AuthSettings& settings) override;
  void commit() override;
  std::vector<api::Route> routes() override;
  void add_numbers(metrics::NodeNumbers& numbers) const override;

 private:
  Result<std::vector<std::shared_ptr<bearer::TokenIssuer>>> make_issuers(const bearer::Settings& wanted);
  std::shared_ptr<jose::Issuer> provider_for(const jose::IssuerOptions& options);
  Result<std::shared_ptr<bearer::ServerKeys>> keys_in_secret(const bearer::SecretSettings& secret);
  std::shared_ptr<const api::TokenEndpoint> make_endpoint(const config::Auth& config,
                                                          const auth::AuthSettings& settings);
  io::HttpClient& http_client();

  const LoginPorts ports_;
  const std::unique_ptr<io::Disk> disk_ = io::asio::posix_disk();
  std::unique_ptr<io::HttpClient> http_;  // Created on first use.
  bearer::TokenCounts counts_;
  std::vector<std::weak_ptr<jose::Issuer>> providers_;  // Owned by the methods that are in force, like secret_keys_.
  bearer::SecretSettings secret_;
  std::weak_ptr<bearer::ServerKeys> secret_keys_;
  std::shared_ptr<const api::TokenEndpoint> next_endpoint_;  // From configure() to commit().
  Mutex mutex_;
  std::shared_ptr<const api::TokenEndpoint> endpoint_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::server
