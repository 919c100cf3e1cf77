#include "host/server/system_ports.h"

#include <unistd.h>

#include <cstdlib>
#include <string>
#include <utility>
#include <variant>

#include "base/io/asio/posix_process.h"
#include "store/object_store/azure/azure_store.h"
#include "store/object_store/gcs/gcs_store.h"
#include "store/object_store/s3/s3_store.h"

namespace hansa::server {
namespace {

std::string environment_variable(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  return value == nullptr ? "" : value;
}

io::Task<Result<io::Exit>> run_in_shell(std::string command_line) {
  io::Command command{.program = "/bin/sh", .arguments = {"-c", std::move(command_line)}};
  for (char** entry = environ; *entry != nullptr; ++entry) command.environment.emplace_back(*entry);
  const auto process = io::asio::posix_process();
  co_return co_await process->run(std::move(command));
}

}  // namespace

cloud::DriverPorts system_driver_ports(io::HttpClient& http, io::Disk& disk, io::Clock& clock, io::Random& random,
                                       Logger& log, cloud::BackgroundFetches* background) {
  return {.http = http,
          .disk = disk,
          .clock = clock,
          .random = random,
          .log = log,
          .environment = environment_variable,
          .shell = run_in_shell,
          .background = background};
}

Result<std::unique_ptr<object_store::ObjectStore>> open_object_store(cloud::DriverPorts ports,
                                                                     const object_store::Settings& settings) {
  if (std::holds_alternative<object_store::GcsSettings>(settings.driver)) {
    return object_store::gcs::open(std::move(ports), settings);
  }
  if (std::holds_alternative<object_store::AzureSettings>(settings.driver)) {
    return object_store::azure::open(std::move(ports), settings);
  }
  return object_store::s3::open(std::move(ports), settings);
}

}  // namespace hansa::server
