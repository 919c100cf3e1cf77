#include "extensions/namespaces/robot_login.h"

#include <algorithm>
#include <utility>

#include "base/crypto/digest.h"
#include "base/crypto/mac.h"
#include "extensions/namespaces/records.h"

namespace hansa::namespaces {
namespace {

constexpr std::size_t robot_secret_bytes = 32;
constexpr std::size_t robot_secret_id_bytes = 8;

// REQUIRES: find_secret() has found none.
bool is_ended_secret(const accounts::RobotRecord& robot, const SecretMatcher& matches) {
  return std::ranges::any_of(robot.old_secrets, [&](const auto& old) { return matches(old.id, old.hash); });
}

}  // namespace

RobotSecret make_robot_secret(io::Random& random) {
  return {.id = random.hex(robot_secret_id_bytes),
          .password = std::string(auth::robot_secret_prefix) + random.hex(robot_secret_bytes)};
}

std::string hash_of_robot_secret(std::string_view password) {
  return crypto::sha256_hex(password);
}

io::Task<auth::Verdict> RobotLogin::authenticate(const auth::Credentials& credentials) {
  const auto sent = auth::parse_basic(credentials.authorization.value_or(""));
  if (!sent || auth::namespace_of_robot(sent->user).empty() || !sent->password.starts_with(auth::robot_secret_prefix)) {
    co_return std::nullopt;
  }
  const std::string hash = hash_of_robot_secret(sent->password);
  // A file may give only the hash, which does not show how long the secret is.
  const bool is_long = sent->password.size() >= auth::robot_secret_prefix.size() + min_given_secret_bytes;
  SecretMatcher matches = [&hash, is_long](const auto&, const auto& stored) {
    return is_long && crypto::equal_in_constant_time(stored, hash);
  };
  auth::Verdict verdict = co_await log_in(sent->user, credentials.client, std::move(matches));
  if (verdict) usage_.note(**verdict);
  if (!verdict) {
    audit_.record({.action = "login_failed",
                   .user = sent->user,
                   .client = credentials.address,
                   .detail = verdict.error().message});
  }
  co_return verdict;
}

io::Task<auth::Verdict> RobotLogin::resolve(const auth::Identity& named) {
  if (auth::namespace_of_robot(named.user).empty()) co_return std::nullopt;
  SecretMatcher matches = [&named](const auto& id, const auto&) { return id == named.credential; };
  co_return co_await log_in(named.user, "user " + named.user, std::move(matches));
}

io::Task<auth::Verdict> RobotLogin::log_in(std::string user, std::string client, SecretMatcher matches) {
  const std::string key = std::string(accounts::keys::robot_prefix) + user.substr(auth::robot_prefix.size());
  HANSA_CO_TRY(const registry::ReadPoint point, co_await reader_.begin(key, std::move(client)));
  HANSA_CO_TRY(const auto robot, co_await reader_.read<accounts::RobotRecord>(point, key));
  const std::int64_t now_ms = io::unix_ms(clock_.wall());
  auto secret_id = robot != nullptr ? find_secret(*robot, now_ms, matches) : std::nullopt;
  if (!secret_id && robot != nullptr && is_ended_secret(*robot, matches)) {
    co_return auth::unauthenticated_error("this old secret of the robot has ended; use its current one");
  }
  if (!secret_id) co_return auth::unauthenticated_error("no robot has this secret");
  if (robot->disabled) co_return auth::unauthenticated_error("the robot is disabled");
  if (robot->suspended) co_return auth::unauthenticated_error("a restore has suspended the robot");
  if (robot->expired_at(now_ms)) co_return auth::unauthenticated_error("the robot has expired");
  auth::Login login = login_of(*robot);
  login.identity.credential = *std::move(secret_id);  // A token ends with the secret that requested it.
  login.barrier = point.passed();
  co_return login;
}

}  // namespace hansa::namespaces
