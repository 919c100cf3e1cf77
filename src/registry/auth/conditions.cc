#include "registry/auth/conditions.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <optional>
#include <utility>

#include "base/mutex.h"

namespace hansa::auth {
namespace {

using Fields = std::vector<std::pair<std::string, cel::Value>>;

// Returns the fields of `req` that are the same in every check of a request.
Fields common_fields(const RequestFacts& facts, const Identity& caller, bool admin) {
  using cel::Value;
  const auto seconds = std::chrono::floor<std::chrono::seconds>(facts.time);
  const cel::Timestamp time{seconds.time_since_epoch().count(),
                            static_cast<std::int32_t>((facts.time - seconds).count())};
  Fields fields = {
      {"time", Value::timestamp(time)},
      {"method", Value::string(facts.method)},
      {"userAgent", Value::string(facts.user_agent)},
      {"user", Value::object({{"username", Value::string(caller.user)}, {"groups", Value::strings(caller.groups)}})},
      {"auth", Value::object({{"anonymous", Value::boolean(caller.anonymous())}, {"admin", Value::boolean(admin)}})},
      {"client", Value::object({{"ip", Value::string(facts.peer_address)},
                                {"forwardedFor", Value::strings(facts.forwarded_for)}})},
      {"tls", Value::object({{"enabled", Value::boolean(!facts.tls_version.empty())},
                             {"version", Value::string(facts.tls_version)}})},
  };
  // If the claims are unreadable, the field is absent. An empty map would make !has(req.claims.x) true.
  if (auto claims = caller.claims ? cel::from_json(*caller.claims) : Value::object({})) {
    fields.emplace_back("claims", std::move(*claims));
  }
  return fields;
}

// The subject of one check. For administration, all parts are empty.
struct Operation {
  std::string_view action;
  std::string_view repository;
  std::string_view reference;
};

cel::Bindings bindings_for(Fields fields, const Operation& operation) {
  const std::string_view reference = operation.reference;
  const bool digest = reference.contains(':');
  const auto add = [&fields](const char* name, std::string_view text) {
    fields.emplace_back(name, cel::Value::string(std::string(text)));
  };
  add("action", operation.action);
  add("repository", operation.repository);
  add("reference", reference);
  add("referenceType", reference.empty() ? "" : digest ? "digest" : "tag");
  add("tag", digest ? "" : reference);
  add("digest", digest ? reference : "");
  return {{"req", cel::Value::object(std::move(fields))}};
}

// Expressions have no static types, so this evaluates one for an empty request. Only the claims vary in their types.
Result<void> require_boolean(const cel::Expression& expression) {
  if (expression.may_read("req.claims")) return {};
  const auto result = expression.evaluate(bindings_for(common_fields({}, {}, false), {}));
  if (!result || result->is(cel::Kind::boolean)) return {};
  return make_error(ErrorCode::invalid, Subject::config,
                    "line 1, column 1: a condition must be true or false, but this one has the type " +
                        std::string(to_string(result->kind())) + "; compare it with a value, as in req.tag == 'v1'");
}

class RequestPolicy final : public AccessPolicy {
 public:
  RequestPolicy(std::shared_ptr<const ConfiguredPolicy> policy, RequestFacts facts)
      : policy_(std::move(policy)), facts_(std::move(facts)) {
    if (facts_.references.empty()) facts_.references.emplace_back();
  }

  bool allows(const Identity& caller, Action action, const oci::RepositoryName& repository) const override {
    return decide(caller, action, repository).allowed;
  }
  bool is_admin(const Identity& caller) const override { return decide_admin(caller).allowed; }
  bool allows_catalog(const Identity& caller) const override { return policy_->allows_catalog(caller); }
  bool detects_collisions(const Identity& caller, const oci::RepositoryName& repository) const override {
    return policy_->detects_collisions(caller, repository);
  }
  std::string denial_message(const Identity& caller, Action action,
                             const oci::RepositoryName& repository) const override {
    const Decision decision = repository.text().empty() ? decide_admin(caller) : decide(caller, action, repository);
    return decision.allowed ? std::string() : std::string(decision.message);
  }
  bool reads_everything(const Identity& caller) const override { return read_set(caller).everything; }
  std::string read_set_key(const Identity& caller) const override { return read_set(caller).key; }
  Explanation explain(const Identity& caller, Action action, const oci::RepositoryName& repository) const override {
    const Operation operation{to_string(action), repository.text(), facts_.references[0]};
    std::string_view message;
    return policy_->explain_if(caller, action, repository,
                               [&](const Grant& grant) { return holds(grant, caller, operation, message); });
  }

 private:
  struct Decision {
    bool allowed = false;
    std::string_view message;  // Of the last condition that was false.
  };

  Decision decide(const Identity& caller, Action action, const oci::RepositoryName& repository) const {
    if (action == Action::read && !facts_.mounted_digest.empty()) {
      return decide_reference(caller, action, repository, facts_.mounted_digest);
    }
    if (facts_.references.size() == 1) return decide_reference(caller, action, repository, facts_.references[0]);
    // A push asks again for each of its tags, which would otherwise take quadratic time.
    const std::pair key(action, repository.text());
    const MutexLock lock(decisions_mutex_);
    if (const auto known = decisions_.find(key); known != decisions_.end()) return known->second;
    Decision decision;
    for (const std::string& reference : facts_.references) {
      decision = decide_reference(caller, action, repository, reference);
      if (!decision.allowed) break;
    }
    return decisions_[key] = decision;
  }

  Decision decide_reference(const Identity& caller, Action action, const oci::RepositoryName& repository,
                            std::string_view reference) const {
    const Operation operation{to_string(action), repository.text(), reference};
    Decision decision;
    decision.allowed = policy_->allows_if(caller, action, repository, [&](const Grant& grant) {
      return holds(grant, caller, operation, decision.message);
    });
    return decision;
  }

  Decision decide_admin(const Identity& caller) const {
    Decision decision;
    decision.allowed =
        policy_->is_admin_if(caller, [&](const Grant& grant) { return holds(grant, caller, {}, decision.message); });
    return decision;
  }

  ReadSet read_set(const Identity& caller) const {
    bool varies = facts_.references.size() > 1 || !facts_.mounted_digest.empty();
    const Operation operation{to_string(Action::read), "", facts_.references[0]};
    ReadSet set = policy_->read_set_if(caller, [&](const Grant& grant) {
      const auto per_repository = [](const Condition& c) { return c.expression.may_read("req.repository"); };
      varies = varies || std::ranges::any_of(grant.conditions, per_repository);
      std::string_view message;
      return !varies && holds(grant, caller, operation, message);
    });
    if (varies && !set.everything) set.key.clear();
    return set;
  }

  bool holds(const Grant& grant, const Identity& caller, const Operation& operation, std::string_view& message) const {
    if (!holds_for(bindings_for(common(caller), operation), grant, caller, message)) return false;
    if (!facts_.relay || grant.conditions.empty()) return true;
    Fields of_relay = common_fields(*facts_.relay, caller, policy_->lists_admin(caller));
    return holds_for(bindings_for(std::move(of_relay), operation), grant, caller, message);
  }

  bool holds_for(const cel::Bindings& bindings, const Grant& grant, const Identity& caller,
                 std::string_view& message) const {
    for (const Condition& condition : grant.conditions) {
      const Result<bool> met = condition.expression.evaluate_bool(bindings);
      if (met.value_or(false)) continue;
      if (!met && facts_.log != nullptr && !logged_.exchange(true)) {
        facts_.log->warn(
            "failed to evaluate a policy condition",
            {{"expression", condition.expression.source()}, {"user", caller.user}, {"error", met.error().message}});
      }
      if (met && !condition.message.empty()) message = condition.message;
      return false;
    }
    return true;
  }

  Fields common(const Identity& caller) const {
    const MutexLock lock(common_mutex_);
    if (!common_) common_ = common_fields(facts_, caller, policy_->lists_admin(caller));
    return *common_;
  }

  const std::shared_ptr<const ConfiguredPolicy> policy_;
  RequestFacts facts_;
  mutable std::atomic<bool> logged_ = false;
  mutable Mutex decisions_mutex_;  // Taken before common_mutex_.
  mutable std::map<std::pair<Action, std::string>, Decision> decisions_ HANSA_GUARDED_BY(decisions_mutex_);
  mutable Mutex common_mutex_;
  mutable std::optional<Fields> common_ HANSA_GUARDED_BY(common_mutex_);
};

}  // namespace

Result<Condition> compile_condition(std::string_view expression, std::string message) {
  const cel::Declarations inputs = {
      "req.time",        "req.method",         "req.userAgent",  "req.action",    "req.repository",
      "req.reference",   "req.referenceType",  "req.tag",        "req.digest",    "req.user.username",
      "req.user.groups", "req.auth.anonymous", "req.auth.admin", "req.client.ip", "req.client.forwardedFor",
      "req.tls.enabled", "req.tls.version",    "req.claims"};
  HANSA_TRY(cel::Expression compiled, cel::Expression::compile(expression, inputs));
  HANSA_RETURN_IF_ERROR(require_boolean(compiled));
  return Condition{.expression = std::move(compiled), .message = std::move(message)};
}

std::shared_ptr<const AccessPolicy> for_request(std::shared_ptr<const ConfiguredPolicy> policy, RequestFacts facts) {
  return std::make_shared<RequestPolicy>(std::move(policy), std::move(facts));
}

}  // namespace hansa::auth
