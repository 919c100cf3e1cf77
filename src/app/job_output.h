// Prints the background jobs of a cluster status.
#pragma once

#include "base/json_fields.h"

namespace hansa::cli {

// Prints the table of all jobs that are not off.
void print_jobs(const Json& status);
// Prints one line for each job whose last round has failed.
void print_failed_jobs(const Json& status);

}  // namespace hansa::cli
