// A client of DynamoDB's JSON protocol (API version 2012-08-10). It uses the AWS credential chain.
//
// Errors name the setting to check and quote the provider.
// - precondition: ConditionalCheckFailedException.
// - not_found: ResourceNotFoundException, which means that the table is missing. A missing item is not an error.
// - exists: ResourceInUseException.
// - unauthenticated, denied, invalid, unavailable, timeout, disconnected: as for ObjectStore.
//
// Thread safety: may be used from any executor.
#pragma once

#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "base/io/task.h"
#include "base/result.h"
#include "net/aws/json_client.h"
#include "net/cloud/driver_ports.h"

namespace hansa::meta::dynamodb {

// The settings of DynamoDB, as validated values. The comments name zot's `cacheDriver` keys.
struct Settings {
  std::string endpoint;  // Empty selects the endpoint of AWS.
  std::string region;    // Empty selects AWS_REGION, or the region of the AWS profile.
  std::string table;     // The table of the commit log.
  // The place in the configuration and the key that gave `table`, which error messages name.
  std::string section = "storage.cacheDriver";
  std::string table_key = "versionTablename";
  bool operator==(const Settings&) const = default;
};

class Client {
 public:
  // Sends no request. Fails with ErrorCode::invalid if the region or the endpoint is unusable. Reads the AWS profile
  // files, so call it during startup. Ignores `settings.table`.
  static Result<std::unique_ptr<Client>> open(cloud::DriverPorts ports, const Settings& settings);

  // Calls an operation such as "Scan" and returns its result, which is an object. Retries transient faults.
  io::Task<Result<nlohmann::json>> call(std::string operation, nlohmann::json input);
  // Like call(), in a single attempt.
  io::Task<Result<nlohmann::json>> call_once(std::string operation, nlohmann::json input);

  const aws::ServiceEndpoint& target() const { return json_->target(); }

 private:
  explicit Client(std::unique_ptr<aws::JsonClient> json) : json_(std::move(json)) {}

  const std::unique_ptr<aws::JsonClient> json_;
};

}  // namespace hansa::meta::dynamodb
