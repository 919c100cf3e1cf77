// A Provider supplies the user name and the password for the URLs of one upstream registry. They come from the
// credentials file or from a credential helper.
//
// Thread safety: the methods of a Provider may be called from any executor.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/task.h"
#include "base/result.h"
#include "net/cloud/driver_ports.h"
#include "net/cloud/url.h"
#include "net/upstream/settings.h"

namespace hansa::upstream::credentials {

// Docker's user name for a password that is an OAuth 2.0 refresh token, also called an identity token.
inline constexpr std::string_view identity_token_user = "<token>";

struct Login {
  std::string username = {};
  std::string password = {};

  bool is_anonymous() const { return username.empty() && password.empty(); }
  bool operator==(const Login&) const = default;
};

class Provider {
 public:
  virtual ~Provider() = default;
  // Returns the login for `registry`, which is one of the URLs that the provider was made for. The login is anonymous
  // if none is configured. Fails if a helper has no valid credentials and cannot obtain any.
  virtual io::Task<Result<Login>> get(cloud::Endpoint registry) = 0;
  // Reports that the registry has refused the login, so that the next get() may return a newer one.
  virtual void invalidate(const cloud::Endpoint& registry) = 0;
};

// Checks the settings of the helper without any I/O. Fails with ErrorCode::invalid and a message that names the key.
Result<void> check_helper(const Settings& settings, const std::vector<cloud::Endpoint>& registries);

// Blocks while it reads files. Fails with ErrorCode::invalid. REQUIRES: check_helper() succeeds.
Result<std::unique_ptr<Provider>> make_provider(const cloud::DriverPorts& ports, const Settings& settings,
                                                const std::vector<cloud::Endpoint>& registries);

}  // namespace hansa::upstream::credentials
