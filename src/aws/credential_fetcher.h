// Obtains credentials from the source that the chain selects (credential_plan.h).
#pragma once

#include <string>

#include "aws/credentials.h"
#include "base/result.h"
#include "cloud/credential_cache.h"
#include "io/task.h"
#include "object_store/driver_ports.h"

namespace hansa::aws {

// Reads the profile files and token files again, because other programs rotate them. Uses the STS endpoint of `region`.
io::Task<Result<cloud::Expiring<Credentials>>> fetch_credentials(object_store::DriverPorts ports, std::string region);

}  // namespace hansa::aws
