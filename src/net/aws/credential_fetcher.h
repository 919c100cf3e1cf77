// Obtains credentials from the source that the chain selects (credential_plan.h).
#pragma once

#include "base/io/task.h"
#include "base/result.h"
#include "net/aws/signature.h"
#include "net/aws/target.h"
#include "net/cloud/credential_cache.h"
#include "net/cloud/driver_ports.h"

namespace hansa::aws {

// Reads the profile files and token files again, because other programs rotate them.
io::Task<Result<cloud::Expiring<Credentials>>> fetch_credentials(cloud::DriverPorts ports, ServiceEndpoint service);

}  // namespace hansa::aws
