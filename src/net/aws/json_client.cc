#include "net/aws/json_client.h"

#include <cstddef>
#include <utility>

#include "base/json.h"
#include "net/cloud/exchange.h"

namespace hansa::aws {
namespace {

// A page of DynamoDB has about 1 MiB of data, which can grow tenfold as JSON.
constexpr std::size_t max_json_response_bytes = 16 * MiB;

}  // namespace

JsonClient::JsonClient(cloud::DriverPorts ports, SessionOptions options, JsonProtocol protocol)
    : random_(ports.random), protocol_(std::move(protocol)), session_(std::move(ports), std::move(options)) {}

io::Task<Result<Json>> JsonClient::call(std::string operation, Json input, io::RetryPolicy retries) {
  const Request request{.method = "POST",
                        .endpoint = target().endpoint,
                        .headers = {{"Content-Type", "application/x-amz-json-" + protocol_.version},
                                    {"X-Amz-Target", protocol_.target_prefix + "." + operation}},
                        .body = io::share_bytes(format_json(input))};
  auto result = co_await io::with_retries(retries, random_, [&] { return attempt(request); });
  if (!result) co_return std::move(result).error().with_context(operation + " at " + target().endpoint.url());
  co_return result;
}

io::Task<Result<Json>> JsonClient::attempt(Request request) {
  HANSA_CO_TRY(Reply reply, co_await session_.send(std::move(request)));
  if (reply.error) {
    Error error = session_.explain(reply);
    const auto own = protocol_.exceptions.find(reply.error->code);
    if (own != protocol_.exceptions.end()) error.code = own->second;
    co_return error;
  }
  HANSA_CO_TRY(const auto response, co_await cloud::read_response(std::move(reply.answer), max_json_response_bytes));
  auto output = parse_json(response.body);
  if (!output.is_object()) {
    co_return make_error(ErrorCode::invalid, "the response is not a JSON object; check " + target().endpoint_setting);
  }
  co_return output;
}

}  // namespace hansa::aws
