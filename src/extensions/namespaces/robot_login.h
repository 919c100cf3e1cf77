// RobotLogin checks the secrets of robots. Each request reads the robot's record, as one with an API key does, so a
// change holds on every node once it is acknowledged.
//
// Thread safety: all methods may be called concurrently. The references must outlive the object.
#pragma once

#include <string>
#include <string_view>

#include "base/io/random.h"
#include "extensions/namespaces/robot_secrets.h"
#include "extensions/namespaces/robot_usage.h"
#include "registry/auth/audit.h"
#include "registry/auth/method.h"
#include "registry/record_reader.h"

namespace hansa::namespaces {

// The random part of a secret that a file gives, after auth::robot_secret_prefix. A shorter one never logs in.
inline constexpr std::size_t min_given_secret_bytes = 32;
inline constexpr std::size_t max_given_secret_bytes = 128;

struct RobotSecret {
  std::string id;
  std::string password;
};
RobotSecret make_robot_secret(io::Random& random);
// Returns the SHA-256 that is stored in place of the secret. A fast hash suffices, because a secret has 256 random
// bits.
std::string hash_of_robot_secret(std::string_view password);

class RobotLogin final : public auth::AuthMethod, public auth::CredentialResolver {
 public:
  RobotLogin(registry::RecordReader& reader, RobotUsage& usage, io::Clock& clock, auth::Audit audit)
      : reader_(reader), usage_(usage), clock_(clock), audit_(audit) {}

  // Returns nullopt unless the name and the password have the form of a robot's.
  io::Task<auth::Verdict> authenticate(const auth::Credentials& credentials) override;
  io::Task<auth::Verdict> resolve(const auth::Identity& named) override;

 private:
  io::Task<auth::Verdict> log_in(std::string user, std::string client, SecretMatcher matches);

  registry::RecordReader& reader_;
  RobotUsage& usage_;
  io::Clock& clock_;
  const auth::Audit audit_;
};

}  // namespace hansa::namespaces
