// Artifact Registry accepts an access token of the application default credentials as the password of a fixed user.
#include <utility>

#include "object_store/gcs/credentials.h"
#include "object_store/gcs/identity.h"
#include "upstream/credentials/providers.h"

namespace hansa::upstream::credentials {
namespace {

class GcpProvider final : public Provider {
 public:
  GcpProvider(object_store::DriverPorts ports, object_store::gcs::Identity identity)
      : ports_(std::move(ports)),
        google_(ports_, std::move(identity), "https://www.googleapis.com/auth/cloud-platform.read-only") {}

  io::Task<Result<Login>> get(cloud::Endpoint) override {
    HANSA_CO_TRY(std::string token, co_await google_.access_token());
    co_return Login{"oauth2accesstoken", std::move(token)};
  }
  void invalidate(const cloud::Endpoint&) override { google_.invalidate(); }

 private:
  const object_store::DriverPorts ports_;
  object_store::gcs::Credentials google_;
};

}  // namespace

Result<std::unique_ptr<Provider>> make_gcp_provider(const object_store::DriverPorts& ports,
                                                    const std::string& section) {
  auto identity = object_store::gcs::find_identity(ports, {}, section);
  if (!identity) return std::move(identity).error().with_context(section + ".credentialHelper");
  return std::make_unique<GcpProvider>(ports, std::move(*identity));
}

}  // namespace hansa::upstream::credentials
