// FileFollower carries locks and new passwords from the htpasswd file to the local users of the same names. The removal
// of a line hands the name to the local user, and would otherwise revive a password that the file had ended.
//
// Thread safety: use it on one executor. Its arguments must outlive it, and it must outlive run().
#pragma once

#include "base/io/wakeup.h"
#include "extensions/users/management.h"

namespace hansa::users {

class FileFollower {
 public:
  FileFollower(Management& management, Logger& log) : management_(management), log_(log) {}

  // Takes a version of the file that has come into force. Its lines are applied even if a later version lacks them.
  void note(const auth::Htpasswd& file);
  // Applies them, and tries again during an outage, until the task is cancelled.
  io::Task<void> run();
  // Makes one short attempt to apply them, and logs a failure. run() must not be running.
  io::Task<void> flush();

 private:
  io::Task<Result<void>> apply_pending();

  Management& management_;
  Logger& log_;
  PasswordHashes pending_;
  io::Wakeup noted_;
};

}  // namespace hansa::users
