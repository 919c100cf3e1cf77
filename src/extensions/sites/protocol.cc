#include "extensions/sites/protocol.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/io/wait.h"
#include "host/cli/target.h"
#include "net/cloud/url.h"

namespace hansa::sites {
namespace {

constexpr std::size_t max_refusal_bytes = 8 * KiB;

io::Task<Result<Json>> send_and_read(io::HttpClient& http, io::HttpExchange exchange) {
  HANSA_CO_TRY(io::HttpAnswer answer, co_await http.send(std::move(exchange)));
  HANSA_CO_TRY(const std::string text, co_await io::read_to_end(answer.body, max_message_bytes));
  Json body = parse_json(text);
  if (answer.status == 200 && body.is_object()) co_return body;
  const Json& errors = json_member(body, "errors");
  std::string reason =
      errors.is_array() && !errors.empty() ? json_string(json_member(errors[0], "detail"), "description") : "";
  // A registry that lacks the route asks for a login, or takes the path for the name of a repository.
  if (answer.status < 500 && answer.status != 403 && answer.status != 409 && answer.status != 429)
    reason = "it is no Hansa, or an older version that cannot be paired; check the URL, or upgrade that site";
  // A proxy in front of a lost site also answers 503, but without a registry's list of errors.
  const bool is_busy = answer.status == 429 || (answer.status >= 500 && errors.is_array());
  co_return make_error(is_busy ? ErrorCode::too_many : ErrorCode::wrong_state,
                       fmt::format("{} (status {})", reason.substr(0, max_refusal_bytes), answer.status));
}

}  // namespace

Result<std::string> checked_site_url(const std::string& url) {
  const auto endpoint = cloud::parse_endpoint(url);
  if (endpoint && (endpoint->is_https() || cli::is_loopback(*endpoint))) return endpoint->url();
  return make_error(
      ErrorCode::invalid, Subject::request,
      endpoint ? endpoint->url() + " is not encrypted, and paired sites exchange the hashes of passwords; use https"
               : "the URL of the site is unusable: " + endpoint.error().message);
}

Result<Query> parse_query(const Json& json) {
  HANSA_TRY(Query query, parse_message<Query>(json));
  const bool ascends = std::ranges::adjacent_find(query.buckets, std::greater_equal()) == query.buckets.end();
  if (query.aspect <= Aspect::everything && ascends && (query.buckets.empty() || query.buckets.back() < bucket_count))
    return query;
  return make_error(ErrorCode::invalid, Subject::request, "the query of the site names an unknown aspect or bucket");
}

io::Task<Result<Json>> post_to_site(io::HttpClient& http, Member site, Json request) {
  HANSA_CO_TRY(const std::string url, checked_site_url(site.url));
  std::string body = format_json(request);
  io::HttpExchange exchange;
  exchange.method = "POST";
  exchange.url = url + exchange_path;
  exchange.headers = {{"Content-Type", "application/json"}};
  exchange.body_size = body.size();
  exchange.body = std::make_shared<io::BufferedSource>(std::move(body));
  exchange.tls.authorities = std::move(site.authorities);
  exchange.use_proxy = url.starts_with("https:");  // A proxy could read a request without TLS.
  co_return co_await io::with_deadline(max_exchange_time, send_and_read(http, std::move(exchange)));
}

}  // namespace hansa::sites
