// Derives the address of a storage account and its kind of credentials from the settings.
#pragma once

#include <string>
#include <variant>

#include "base/result.h"
#include "net/cloud/driver_ports.h"
#include "net/cloud/url.h"
#include "store/object_store/settings.h"

namespace hansa::object_store::azure {

struct SharedKey {
  std::string bytes;
};

struct SharedAccessSignature {
  std::string query;  // Escaped, and without a leading '?'.
};

// An application in Microsoft Entra ID. It proves its identity with a secret, or with a token in a file (workload
// identity).
struct Application {
  std::string token_url;
  std::string client_id;
  std::string secret;
  std::string token_file;
};

struct ManagedIdentity {
  std::string url;  // With its query.
  io::HttpHeaders headers;
};

struct Account {
  std::string name;
  cloud::Endpoint endpoint;
  std::string endpoint_setting;  // The settings that determine `endpoint`, for messages.
  std::variant<SharedKey, SharedAccessSignature, Application, ManagedIdentity> credentials;
  std::string origin;  // The setting or variable that supplied the credentials, for messages.
};

// The default chain uses the first of these that is present: AZURE_CLIENT_SECRET, AZURE_FEDERATED_TOKEN_FILE,
// IDENTITY_ENDPOINT and the instance metadata service. AZURE_TOKEN_CREDENTIALS can limit it to one step. Fails with
// ErrorCode::invalid.
Result<Account> resolve_account(const cloud::DriverPorts& ports, const AzureSettings& settings,
                                const std::string& section);

}  // namespace hansa::object_store::azure
