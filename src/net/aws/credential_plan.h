// The AWS credential chain as a pure decision. It takes the first source that is configured, in the order of the AWS
// SDK for Go, which zot uses:
//
// 1. keys in the environment,
// 2. a web identity token in the environment (IAM roles for service accounts),
// 3. the selected profile, which may run a program and assume roles,
// 4. the container's credential endpoint (ECS, EKS Pod Identity),
// 5. the EC2 instance metadata service.
//
// A source that is configured but unusable is an error, because a later source would be a different identity.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/result.h"
#include "net/aws/environment.h"
#include "net/aws/signature.h"
#include "net/aws/target.h"

namespace hansa::aws {

struct Role {
  std::string arn = {};
  std::string session_name = {};  // These are optional.
  std::string external_id = {};
  std::string duration_seconds = {};
};

struct WebIdentity {
  std::string token_file;
  Role role;
};

struct ContainerEndpoint {
  std::string url;
  std::string token;  // The value of the Authorization header. `token_file` takes precedence.
  std::string token_file;
};

struct InstanceMetadata {
  std::string url;
  bool require_token = false;  // Forbids version 1 of the protocol.
};

// The setting credential_process of a profile.
struct CredentialProcess {
  std::string command_line;
  std::string origin;  // Names the profile in messages.
};

using CredentialSource = std::variant<Credentials, WebIdentity, CredentialProcess, ContainerEndpoint, InstanceMetadata>;

struct CredentialPlan {
  CredentialSource source;
  std::vector<Role> roles = {};             // Each is assumed with the credentials of the step before it.
  std::optional<ServiceEndpoint> sts = {};  // Set if there is a role or a web identity.
};

// Plans the credentials for `service`. Fails with ErrorCode::invalid. A client whose first request may come long after
// the start calls this at the start, so that unusable settings are refused there.
Result<CredentialPlan> plan_credentials(const Environment& environment, const ServiceEndpoint& service);

inline constexpr const char* no_credentials_message =
    "found no AWS credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, select a profile with AWS_PROFILE, or "
    "give the pod, task or instance a role";

// Removes the white space at the end of a key or a token.
std::string without_line_end(std::string text);

}  // namespace hansa::aws
