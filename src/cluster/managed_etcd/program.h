// Runs etcd's command-line tools, for example to restore a snapshot.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace hansa::managed_etcd {

// Runs a program and blocks until it exits. Fails with ErrorCode::not_found if the program does not exist, and with
// ErrorCode::io and the end of its output if it exits with an error.
Result<void> run_program(std::vector<std::string> command);

}  // namespace hansa::managed_etcd
