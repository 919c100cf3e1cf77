// The implementations of Provider. Private to this module. The functions block, and fail with ErrorCode::invalid.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/upstream/credentials/provider.h"

namespace hansa::upstream::credentials {

// The file is a JSON object of the form {"HOST[:PORT]": {"username": "...", "password": "..."}}.
Result<std::unique_ptr<Provider>> make_file_provider(const cloud::DriverPorts& ports, const std::string& path);

// Returns the region in the host name of a private Amazon ECR registry, or nullopt for any other host.
std::optional<std::string> ecr_region(const std::string& host);
Result<std::unique_ptr<Provider>> make_ecr_provider(const cloud::DriverPorts& ports, const std::string& section,
                                                    const std::vector<cloud::Endpoint>& registries);

Result<std::unique_ptr<Provider>> make_gcp_provider(const cloud::DriverPorts& ports, const std::string& section);

Result<void> check_oauth2(const OAuth2Settings& settings, const std::string& section);
std::unique_ptr<Provider> make_oauth2_provider(const cloud::DriverPorts& ports, const OAuth2Settings& settings);

}  // namespace hansa::upstream::credentials
