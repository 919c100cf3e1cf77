// Applies a ClaimMapping. Immutable and thread-safe.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "extensions/bearer/settings.h"
#include "registry/auth/access.h"
#include "registry/cel/expression.h"

namespace hansa::bearer {

class ClaimMapper {
 public:
  // Fails with ErrorCode::invalid. The message starts with the faulty key, such as "variables[1].expression".
  static Result<ClaimMapper> compile(const ClaimMapping& mapping);

  // Evaluates the variables in order, then the validations, the user name and the groups. `claims` is a JSON object.
  // Fails with ErrorCode::unauthenticated if a validation is false, the name is empty or an expression fails.
  Result<auth::Identity> map(const std::string& claims) const;

 private:
  struct Step {
    std::string label;  // The name of a variable, or the message of a validation.
    cel::Expression expression;
  };
  explicit ClaimMapper(cel::Expression username) : username_(std::move(username)) {}
  Result<auth::Identity> evaluate(const std::string& claims) const;

  std::vector<Step> variables_;
  std::vector<Step> validations_;
  cel::Expression username_;
  std::optional<cel::Expression> groups_;
};

}  // namespace hansa::bearer
