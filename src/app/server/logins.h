// Logins builds the authentication chain and its routes from the configuration, and rebuilds the chain on a reload.
//
// Thread safety: use it on the main thread, except for authenticator(), refuses_all() and add_numbers().
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "app/server/login_feature.h"
#include "registry/auth/chain.h"
#include "registry/auth/htpasswd.h"

namespace hansa::server {

// Reads a password file. Htpasswd::warnings() lists the lines that were skipped. Fails with ErrorCode::io if the file
// is unreadable or larger than 16 MiB.
Result<auth::Htpasswd> read_htpasswd(const std::string& path);

class Logins {
 public:
  // The arguments must outlive this object. `audit` may be null.
  Logins(io::Clock& clock, io::Random& random, io::asio::EventLoops& loops, Logger& log, Logger* audit,
         node::Node& node);

  // Applies `config`, and reads the files that it names. On an error, the previous settings stay in force. The first
  // call must succeed before the API is served.
  Result<void> configure(const config::Config& config);
  auth::Authenticator& authenticator() { return chain_; }
  bool refuses_all() const { return chain_.refuses_all(); }
  // Call it once, after the first configure().
  std::vector<api::Route> routes();
  void add_numbers(metrics::NodeNumbers& numbers) const;
  // See LoginFeature::stop().
  void stop();

 private:
  void make_features();

  auth::Chain chain_;
  const LoginPorts ports_;
  std::vector<std::unique_ptr<LoginFeature>> features_;
};

}  // namespace hansa::server
