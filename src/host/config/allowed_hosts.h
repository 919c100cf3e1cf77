// The key allowedHosts, which each section with outgoing requests has. See net/cloud/guarded_client.h.
#pragma once

#include <string>
#include <vector>

#include "host/config/section.h"

namespace hansa::config {

// Returns the entries in the form of cloud::Endpoint::address().
std::vector<std::string> read_allowed_hosts(const Section& section);

}  // namespace hansa::config
