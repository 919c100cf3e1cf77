// Asks a directory about a user without a password, so that API keys follow the account of their owner.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "io/task.h"

namespace hansa::auth {

// Thread-safe. Implementations bound their own waits and cache nothing.
class GroupLookup {
 public:
  virtual ~GroupLookup() = default;
  // Returns the user's groups, or nullopt if the directory has no such user. Fails with unavailable if the directory
  // cannot be asked.
  virtual io::Task<Result<std::optional<std::vector<std::string>>>> groups_of(std::string user) = 0;
};

}  // namespace hansa::auth
