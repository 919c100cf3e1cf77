#include "extensions/bearer/claim_mapper.h"

#include <fmt/core.h>

#include <memory>

namespace hansa::bearer {
namespace {

template <class T>
Result<T> located(Result<T> result, const std::string& where) {
  if (!result) return std::move(result).error().with_context(where);
  return result;
}

Result<cel::Expression> compile_at(const std::string& key, const std::string& source) {
  return located(cel::Expression::compile(source, {"claims", "vars"}), key);
}

}  // namespace

Result<ClaimMapper> ClaimMapper::compile(const ClaimMapping& mapping) {
  HANSA_TRY(cel::Expression username, compile_at("username", mapping.username));
  ClaimMapper mapper(std::move(username));
  for (const auto& [name, source] : mapping.variables) {
    const std::string key = fmt::format("variables[{}]", mapper.variables_.size());
    if (name.empty()) return make_error(ErrorCode::invalid, key + ".name is missing");
    HANSA_TRY(cel::Expression expression, compile_at(key + ".expression", source));
    mapper.variables_.push_back({name, std::move(expression)});
  }
  for (const auto& [source, message] : mapping.validations) {
    const std::string key = fmt::format("validations[{}]", mapper.validations_.size());
    if (message.empty()) return make_error(ErrorCode::invalid, key + ".message is missing");
    HANSA_TRY(cel::Expression expression, compile_at(key + ".expression", source));
    mapper.validations_.push_back({message, std::move(expression)});
  }
  if (!mapping.groups.empty()) {
    HANSA_TRY(mapper.groups_, compile_at("groups", mapping.groups));
  }
  return mapper;
}

Result<auth::Identity> ClaimMapper::map(const std::string& claims) const {
  Result<auth::Identity> identity = evaluate(claims);
  if (identity) return identity;
  return make_error(ErrorCode::unauthenticated, "claimMapping refuses the token: " + identity.error().message);
}

Result<auth::Identity> ClaimMapper::evaluate(const std::string& claims) const {
  HANSA_TRY(cel::Value parsed, cel::from_json(claims));
  cel::Bindings bindings = {{"claims", std::move(parsed)}, {"vars", cel::Value::object({})}};
  std::vector<std::pair<std::string, cel::Value>> values;
  for (const auto& [name, expression] : variables_) {
    HANSA_TRY(cel::Value value, located(expression.evaluate(bindings), "the variable " + name));
    values.emplace_back(name, std::move(value));
    bindings.back().second = cel::Value::object(values);
  }
  for (const auto& [message, expression] : validations_) {
    HANSA_TRY(const bool valid, located(expression.evaluate_bool(bindings), message));
    if (!valid) return make_error(ErrorCode::invalid, message);
  }
  auth::Identity identity;
  HANSA_TRY(identity.user, located(username_.evaluate_string(bindings), "username"));
  if (identity.user.empty()) return make_error(ErrorCode::invalid, "the user name is empty");
  if (groups_) {
    HANSA_TRY(identity.groups, located(groups_->evaluate_strings(bindings), "groups"));
  }
  identity.method = auth::Method::workload;
  identity.claims = std::make_shared<const std::string>(claims);
  return identity;
}

}  // namespace hansa::bearer
