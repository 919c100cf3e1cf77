// The dependencies of a client of a service outside the cluster, such as an object store driver.
#pragma once

#include <functional>
#include <string>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/io/http_client.h"
#include "base/io/process.h"
#include "base/io/random.h"
#include "base/log.h"

namespace hansa::cloud {

class BackgroundFetches;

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
  // Runs the fetches of credentials. If it is null, each one runs inside the request that needs it.
  BackgroundFetches* background = nullptr;
};

}  // namespace hansa::cloud
