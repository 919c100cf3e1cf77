// The keys with which requests to AWS are signed.
#pragma once

#include <string>

namespace hansa::aws {

struct Credentials {
  std::string access_key = {};
  std::string secret_key = {};
  std::string session_token = {};  // Empty for long-term keys.
  std::string origin = {};         // Where the keys came from, for messages.
};

}  // namespace hansa::aws
