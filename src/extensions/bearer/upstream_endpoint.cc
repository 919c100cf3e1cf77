#include "extensions/bearer/upstream_endpoint.h"

#include <algorithm>
#include <string>

#include "base/io/wait.h"
#include "net/cloud/url.h"
#include "net/http/protocol/text.h"

namespace hansa::bearer {
namespace {

// Returns `fixed`, followed by those of the client's parameters that it does not name.
cloud::Query with_fixed(cloud::Query sent, const cloud::Query& fixed) {
  std::erase_if(sent, [&fixed](const auto& field) {
    return std::ranges::any_of(fixed, [&field](const auto& other) { return other.first == field.first; });
  });
  sent.insert(sent.begin(), fixed.begin(), fixed.end());
  return sent;
}

}  // namespace

io::Task<Result<cloud::Response>> UpstreamEndpoint::forward(const ExchangeRequest& request, io::HttpHeaders headers,
                                                            std::string client) {
  return io::with_deadline(forward_timeout, send(request, std::move(headers), std::move(client)));
}

io::Task<Result<cloud::Response>> UpstreamEndpoint::send(const ExchangeRequest& request, io::HttpHeaders headers,
                                                         std::string client) {
  HANSA_CO_TRY(const cloud::Url realm, cloud::parse_url(settings_.realm));
  HANSA_CO_TRY(const cloud::Query configured, parse_form(realm.query.empty() ? "" : realm.query.substr(1)));
  const cloud::Query fixed = with_fixed(configured, {{"service", settings_.service}});
  io::HttpExchange exchange;
  exchange.url = realm.origin + realm.path + "?" + cloud::encode_query(with_fixed(request.query, fixed));
  exchange.headers = std::move(headers);
  if (request.authorization) exchange.headers.emplace_back("Authorization", *request.authorization);
  if (request.form) {
    exchange.method = "POST";
    exchange.headers.emplace_back("Content-Type", "application/x-www-form-urlencoded");
    cloud::set_body(exchange, io::share_bytes(cloud::encode_query(with_fixed(*request.form, fixed))));
  }
  HANSA_CO_TRY(const auto place, co_await places_.take(std::move(client), forward_timeout));
  HANSA_CO_TRY(const auto slot, co_await slots_.take(forward_timeout));
  HANSA_CO_TRY(cloud::Response response,
               co_await cloud::fetch(http_, std::move(exchange), max_forwarded_response_bytes));
  for (auto& [name, value] : response.headers) {
    if (!http::same_name(name, "Location")) continue;
    HANSA_CO_TRY(const cloud::Url target, cloud::resolve_url(realm, value));
    value = target.text();
  }
  co_return response;
}

}  // namespace hansa::bearer
