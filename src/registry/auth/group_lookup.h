// Asks a directory about a user without a password, so that sessions and API keys follow the account of their owner.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/io/task.h"
#include "base/result.h"

namespace hansa::auth {

struct DirectoryEntry {
  std::string subject;  // See Login::subject.
  std::vector<std::string> groups;
};

// Thread-safe. Implementations bound their own waits and cache nothing. Both methods fail with unavailable if the
// directory gives no definite answer.
class GroupLookup {
 public:
  virtual ~GroupLookup() = default;
  // Returns nullopt if the directory has no active user of that name.
  virtual io::Task<Result<std::optional<DirectoryEntry>>> find(std::string user) = 0;
  // Returns true if any entry has the name, also one that may not log in.
  virtual io::Task<Result<bool>> has_entry(std::string user) = 0;
};

}  // namespace hansa::auth
