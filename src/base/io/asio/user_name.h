// Looks up user names for messages to the operator.
#pragma once

#include <pwd.h>
#include <sys/types.h>

#include <array>
#include <string>

namespace hansa::io::asio {

// Returns the name of `user` in the password database. For an unknown user it returns the form "#1000", which
// `sudo -u` accepts. Thread-safe.
inline std::string user_name(uid_t user) {
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 4096> text{};
  if (::getpwuid_r(user, &entry, text.data(), text.size(), &found) == 0 && found != nullptr) return entry.pw_name;
  return "#" + std::to_string(user);
}

}  // namespace hansa::io::asio
