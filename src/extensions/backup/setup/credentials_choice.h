// The option --credentials, with which the operator decides what becomes of the access that a restore brings back.
#pragma once

#include <string>

#include "host/cli/cluster_init.h"
#include "host/cli/commands.h"

namespace hansa::cli {

class CredentialsChoice {
 public:
  static Option option() {
    return text_option("--credentials", "CHOICE", "Keep or suspend users, roles, robots and keys")
        .choices({"keep", "suspend"});
  }
  explicit CredentialsChoice(const Call& call) : word_(call.text("--credentials")) {}

  bool is_made() const { return !word_.empty(); }
  bool suspends() const { return word_ == "suspend"; }
  // Returns what the operator should know about logins once the restore has finished.
  std::string note() const { return is_made() ? restored_access_note(suspends()) : "Users must log in again."; }

 private:
  std::string word_;
};

}  // namespace hansa::cli
