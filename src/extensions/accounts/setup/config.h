// The keys of http.auth about sessions, API keys and names. They are stored in Auth::settings as Accounts.
#pragma once

#include "host/config/feature.h"

namespace hansa::config {

struct Accounts {
  bool secure_session = false;      // Cookies are restricted to HTTPS even if the request does not appear to use it.
  io::Duration max_key_lifetime{};  // 0 is unlimited.
  io::Duration recheck_interval{};
  std::vector<std::string> linked_sources;  // Sorted.
  bool operator==(const Accounts&) const = default;
};

extern const Feature accounts_feature;

}  // namespace hansa::config
