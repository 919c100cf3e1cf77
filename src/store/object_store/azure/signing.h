// The signatures of Azure Storage, as pure functions. They follow the REST reference's pages "Authorize with Shared
// Key", "Create a service SAS" and "Create a user delegation SAS".
#pragma once

#include <string>

#include "base/io/clock.h"
#include "base/io/http_client.h"
#include "net/cloud/url.h"

namespace hansa::object_store::azure {

// The version of the API. It determines the formats that are signed here.
inline constexpr const char* api_version = "2020-12-06";
// Azure recommends that a signature starts this much earlier, in case clocks differ.
inline constexpr io::Duration clock_skew_allowance = std::chrono::minutes(15);

// Returns the Authorization header of `request`. `path` is the escaped path of its URL. REQUIRES: the names of the
// query parameters and of the "x-ms-" headers are in lower case, and no name occurs twice.
std::string shared_key_authorization(const std::string& account, const std::string& key,
                                     const io::HttpExchange& request, const std::string& path, cloud::Query query);

// An account key, or a user delegation key.
struct SasKey {
  std::string bytes;
  cloud::Query delegation;  // skoid, sktid, skt, ske, sks and skv in this order, or empty for an account key.
};

// Returns the query that allows reading one blob. `blob` is "ACCOUNT/CONTAINER/NAME" without escapes.
std::string read_signature(const SasKey& key, const std::string& blob, io::WallTime start, io::WallTime end,
                           bool https_only);

}  // namespace hansa::object_store::azure
