// A client of the AWS JSON protocols 1.0 and 1.1, which DynamoDB, ECR and Secrets Manager use.
//
// Thread safety: may be used from any executor.
#pragma once

#include <map>
#include <nlohmann/json.hpp>
#include <string>

#include "base/io/http_retry.h"
#include "base/io/random.h"
#include "base/io/task.h"
#include "base/result.h"
#include "net/aws/session.h"
#include "net/cloud/driver_ports.h"

namespace hansa::aws {

struct JsonProtocol {
  std::string version;        // "1.0" or "1.1".
  std::string target_prefix;  // Such as "DynamoDB_20120810".
  // The codes for the service's own exceptions. All others are classified by aws::classify().
  std::map<std::string, ErrorCode> exceptions;
};

class JsonClient {
 public:
  JsonClient(cloud::DriverPorts ports, SessionOptions options, JsonProtocol protocol);

  // Returns the result of the operation, which is an object. Repeats it after transient faults as `retries` allows.
  io::Task<Result<nlohmann::json>> call(std::string operation, nlohmann::json input, io::RetryPolicy retries);

  const ServiceEndpoint& target() const { return session_.target(); }

 private:
  io::Task<Result<nlohmann::json>> attempt(Request request);

  io::Random& random_;
  const JsonProtocol protocol_;
  Session session_;
};

}  // namespace hansa::aws
