// The URLs of an upstream registry, and those that its responses refer to. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/http_client.h"
#include "base/result.h"
#include "net/cloud/url.h"
#include "net/upstream/settings.h"

namespace hansa::upstream::remote {

using cloud::Url;

// Returns the target of the first link with the relation "next" (RFC 8288).
std::optional<std::string> next_link(const io::HttpHeaders& headers);

// One of the configured URLs. Its path is a prefix of all repository names, as in "https://docker.io/library". If the
// path has the segment "v2", that is the root of the API, and only the rest is a prefix of the names.
struct Address {
  cloud::Endpoint configured;
  std::string name;    // The host and the port, or "docker.io".
  Url root;            // The path ends with "/v2/".
  std::string prefix;  // Empty, or ends with '/'.

  // Fails with ErrorCode::invalid.
  static Result<Address> parse(std::string_view text);
  // Returns the name that the registry uses for a repository.
  std::string full_name(const std::string& repository) const;
};

// Fails with ErrorCode::invalid and a message that names the key. The result is not empty.
Result<std::vector<Address>> parse_addresses(const Settings& settings);
std::vector<cloud::Endpoint> endpoints_of(const std::vector<Address>& addresses);

}  // namespace hansa::upstream::remote
