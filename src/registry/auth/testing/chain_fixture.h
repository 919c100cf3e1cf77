// The fixture of the tests of the chain: a simulated clock, an htpasswd file, and scripted verifiers and methods.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/crypto/base64.h"
#include "base/io/wait.h"
#include "registry/auth/chain.h"
#include "sim/ports/clock.h"
#include "sim/ports/random.h"
#include "sim/ports/world.h"

namespace hansa::auth::testing {

inline constexpr std::string_view alice_entry = "alice:$2y$04$SJI9409nQupzPbMMsBb31.EmEoB8mFS4.93FG99bC9QMhZEXZ6pWG\n";

inline Credentials basic(const std::string& user_and_password) {
  return {.authorization = "Basic " + crypto::base64_encode(user_and_password)};
}

inline Resource repository(std::string name, Action action = Action::read) {
  return {.kind = Resource::Kind::repository, .repository = std::move(name), .action = action};
}

inline Login login_of(std::string user, Method method) {
  return {.identity = {.user = std::move(user), .groups = {}, .method = method}};
}

// Users may read and create everywhere. alice is in the group "dev", which may also delete, and is the administrator.
inline std::shared_ptr<const ConfiguredPolicy> make_policy(bool anonymous_reads, PolicyOptions options = {}) {
  RepositoryPolicy& all = options.repositories.emplace_back();
  all.pattern = "**";
  all.default_actions.add(Action::read);
  all.default_actions.add(Action::create);
  if (anonymous_reads) all.anonymous_actions.add(Action::read);
  Grant& developers = all.policies.emplace_back();
  developers.groups = {"dev"};
  developers.actions.add(Action::remove);
  options.groups = {{"dev", {"alice"}}};
  options.admin.users = {"alice"};
  options.admin.actions.add(Action::read);
  return *ConfiguredPolicy::make(options);
}

// Accepts every user with one password.
class ScriptedVerifier final : public PasswordVerifier {
 public:
  Method method = Method::ldap;
  std::string password = "right";
  std::vector<std::string> groups;
  std::optional<CheckLimits> guard = CheckLimits{.cache_ttl = std::chrono::minutes(1), .max_checks = 8};
  io::Duration delay = std::chrono::milliseconds(100);
  bool down = false;
  int calls = 0;

  io::Task<Verdict> verify(const UserPassword& sent) override {
    ++calls;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(delay));
    if (down) co_return make_error(ErrorCode::unavailable, "the directory does not answer");
    if (sent.password != password) co_return std::nullopt;
    co_return Login{.identity = {.user = sent.user, .groups = groups, .method = method}};
  }
  std::optional<CheckLimits> limits() const override { return guard; }
  bool owns(const UserPassword& sent) const override {
    return only_own_passwords() && sent.password.starts_with("zak_");
  }
  bool only_own_passwords() const override { return method == Method::api_key; }
};

// Gives one answer to every request.
class ScriptedMethod final : public SessionMethod, public CredentialResolver {
 public:
  explicit ScriptedMethod(Verdict first) : answer(std::move(first)) {}
  Verdict answer;

  io::Task<Verdict> authenticate(const Credentials&) override { co_return answer; }
  io::Task<Verdict> resolve(const Identity&) override { co_return answer; }
  io::Task<Result<std::vector<std::string>>> start(const Login& login, const Credentials&) override {
    co_return std::vector<std::string>{"session=of-" + login.identity.user};
  }
};

class ChainFixture : public ::testing::Test {
 protected:
  ChainFixture() {
    settings.users = Htpasswd::parse(alice_entry);  // Her password is "secret".
    apply();
  }

  void apply() { chain.replace(settings); }
  Result<Admission> admit(const Credentials& credentials) {
    return sim::run(world, executor, chain.authenticate(credentials));
  }
  // Returns "method:user", or the name of the error.
  static std::string outcome_of(const Result<Admission>& admission) {
    if (!admission) return std::string(to_string(admission.error().code));
    const Identity& caller = admission->access.identity();
    return std::string(to_string(caller.method)) + ":" + caller.user;
  }
  std::string ask(const Credentials& credentials) { return outcome_of(admit(credentials)); }
  // Returns whether the credentials are admitted and may do what `target` names.
  bool may(Credentials credentials, const Resource& target) {
    credentials.target = target;
    const auto admission = admit(credentials);
    return admission && admission->access.may(target.action, *oci::RepositoryName::parse(target.repository));
  }

  sim::World world;
  sim::SimExecutor executor{world, "node"};
  sim::SimClock clock{world, "node"};
  sim::SimRandom random{7};
  NullLogger log;
  AuthSettings settings;
  Chain chain{clock, random, log, Audit(), {}};
};

}  // namespace hansa::auth::testing
