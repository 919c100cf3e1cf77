// The settings of DynamoDB, as validated values. The comments name zot's `cacheDriver` keys.
#pragma once

#include <string>

namespace hansa::meta::dynamodb {

struct Settings {
  std::string endpoint;  // Empty selects the endpoint of AWS.
  std::string region;    // Empty selects AWS_REGION, or the region of the AWS profile.
  std::string table;     // The table of the commit log.
  // The place in the configuration and the key that gave `table`, which error messages name.
  std::string section = "storage.cacheDriver";
  std::string table_key = "versionTablename";
  bool operator==(const Settings&) const = default;
};

}  // namespace hansa::meta::dynamodb
