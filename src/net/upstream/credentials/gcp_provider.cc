// Artifact Registry accepts an access token of the application default credentials as the password of a fixed user.
#include <utility>

#include "net/gcp/credentials.h"
#include "net/gcp/identity.h"
#include "net/upstream/credentials/provider.h"

namespace hansa::upstream::credentials {
namespace {

class GcpProvider final : public Provider {
 public:
  GcpProvider(cloud::DriverPorts ports, gcp::Identity identity)
      : ports_(std::move(ports)),
        google_(ports_, std::move(identity), "https://www.googleapis.com/auth/cloud-platform.read-only") {}

  io::Task<Result<Login>> get(cloud::Endpoint) override {
    HANSA_CO_TRY(std::string token, co_await google_.access_token());
    co_return Login{"oauth2accesstoken", std::move(token)};
  }
  void invalidate(const cloud::Endpoint&) override { google_.invalidate(); }

 private:
  const cloud::DriverPorts ports_;
  gcp::Credentials google_;
};

}  // namespace

Result<std::unique_ptr<Provider>> make_gcp_provider(const cloud::DriverPorts& ports, const std::string& section) {
  auto identity = gcp::find_identity(ports, {}, section);
  if (!identity) return std::move(identity).error().with_context(section + ".credentialHelper");
  return std::make_unique<GcpProvider>(ports, std::move(*identity));
}

}  // namespace hansa::upstream::credentials
