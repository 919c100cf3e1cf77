#include "store/meta/dynamodb/client.h"

#include "net/aws/environment.h"
#include "net/aws/target.h"

namespace hansa::meta::dynamodb {

Result<std::unique_ptr<Client>> Client::open(cloud::DriverPorts ports, const Settings& settings) {
  HANSA_TRY(const auto environment, aws::Environment::load(ports));
  HANSA_TRY(auto target, aws::resolve_target({.service = "dynamodb",
                                              .region = {settings.region, settings.section + ".region"},
                                              .endpoint = {settings.endpoint, settings.section + ".endpoint"}},
                                             environment));
  aws::JsonProtocol protocol{.version = "1.0",
                             .target_prefix = "DynamoDB_20120810",
                             .exceptions = {{"ConditionalCheckFailedException", ErrorCode::precondition},
                                            {"ResourceNotFoundException", ErrorCode::not_found},
                                            {"ResourceInUseException", ErrorCode::exists}}};
  return std::unique_ptr<Client>(new Client(std::make_unique<aws::JsonClient>(
      std::move(ports), aws::SessionOptions{.target = std::move(target)}, std::move(protocol))));
}

io::Task<Result<nlohmann::json>> Client::call(std::string operation, nlohmann::json input) {
  return json_->call(std::move(operation), std::move(input), {});
}

io::Task<Result<nlohmann::json>> Client::call_once(std::string operation, nlohmann::json input) {
  return json_->call(std::move(operation), std::move(input), {.attempts = 1});
}

}  // namespace hansa::meta::dynamodb
