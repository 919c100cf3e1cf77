// The dependencies of an object store driver.
#pragma once

#include <functional>
#include <string>

#include "base/log.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/http_client.h"
#include "io/process.h"
#include "io/random.h"

namespace hansa::object_store {

// All references must outlive the driver.
struct DriverPorts {
  io::HttpClient& http;
  io::Disk& disk;  // Reads key files and token files.
  io::Clock& clock;
  io::Random& random;
  Logger& log;
  // Returns the value of an environment variable, or empty text if it is unset.
  std::function<std::string(const std::string& name)> environment;
  // Runs a shell command line with the environment of this process, and fails like io::Process::run(). Null where
  // no program may run.
  std::function<io::Task<Result<io::Exit>>(std::string command_line)> shell = nullptr;
};

}  // namespace hansa::object_store
