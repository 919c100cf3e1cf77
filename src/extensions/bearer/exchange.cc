#include "extensions/bearer/exchange.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <ranges>
#include <utility>

#include "net/http/protocol/text.h"
#include "registry/auth/namespaces.h"
#include "registry/auth/token.h"

#include "base/strings.h"

namespace hansa::bearer {
namespace {

using Step = ExchangePlan::Step;

constexpr std::string_view api_key_start = "zak_";
// The beginnings of Hansa's own tokens, and of zot's, which contain an API key.
constexpr std::array<std::string_view, 2> own_token_starts = {auth::token_prefix, "zot_cred_v1."};
// A shorter user name or parameter that begins like a key or a token is not one.
constexpr std::size_t min_own_secret_bytes = 32;
constexpr std::array<std::string_view, 4> token_parameters = {"id_token", "access_token", "refresh_token", "token"};

bool is_own_token(std::string_view secret) {
  return std::ranges::any_of(own_token_starts, [secret](std::string_view start) { return secret.starts_with(start); });
}

bool is_one_of(const std::vector<TokenKind>& kinds, const jose::Claims& claims) {
  return std::ranges::any_of(kinds, [&claims](const TokenKind& kind) {
    return kind.issuer.is_named_by(claims) &&
           (kind.audiences.empty() ||
            std::ranges::find_first_of(claims.audiences, kind.audiences) != claims.audiences.end());
  });
}

// Returns the credentials in the places that the protocol defines. A token has no user. Returns nullopt if the
// Authorization field cannot be read, and could therefore contain anything.
std::optional<std::vector<auth::UserPassword>> credentials_in(const ExchangeRequest& request) {
  std::vector<auth::UserPassword> found;
  if (request.authorization && !request.authorization->empty()) {
    const auto token = auth::after_scheme(*request.authorization, "bearer");
    const auto sent = token ? auth::UserPassword{"", std::string(*token)} : auth::decode_basic(*request.authorization);
    if (!sent) return std::nullopt;
    found.push_back(*sent);
  }
  std::vector<std::string> users = request.values("username");
  if (users.empty()) users = request.values("account");
  for (const auto& [name, value] : request.form.value_or(cloud::Query())) {
    if (name == "password") found.push_back({users.empty() ? "" : users.front(), value});
    if (std::ranges::find(token_parameters, name) != token_parameters.end()) found.push_back({"", value});
  }
  std::erase_if(found, [](const auth::UserPassword& sent) { return sent.password.empty(); });
  return found;
}

// Returns nullopt unless the credential is meant for Hansa.
std::optional<ExchangePlan> plan_for_own(const auth::UserPassword& sent, const ExchangeRules& rules) {
  // A token that was read from a file often ends with a line break.
  const std::string secret(strings::trim(sent.password));
  if (secret.starts_with(api_key_start) || secret.starts_with(auth::robot_secret_prefix)) {
    return ExchangePlan{Step::check_password, {sent.user, secret}};
  }
  const std::optional<jose::Claims> claims = jose::peek_claims(secret);
  // A token for another audience may be meant for the upstream. Without one, the check refuses it and logs the reason.
  const auto has_issued = [&](const TokenKind& kind) {
    return !rules.has_upstream && kind.issuer.is_named_by(*claims);
  };
  if (claims && (is_one_of(rules.workload_tokens, *claims) || std::ranges::any_of(rules.workload_tokens, has_issued)))
    return ExchangePlan{Step::check_workload_token, {"", secret}};
  if (rules.exchanges_workload_tokens && auth::key_id_of_token(secret)) {
    return ExchangePlan{Step::check_workload_token, {"", secret}};
  }
  if (rules.is_local_user(sent.user)) return ExchangePlan{Step::check_password, sent};
  if (is_own_token(secret) || (claims && is_one_of(rules.browser_tokens, *claims))) return ExchangePlan{};
  return std::nullopt;
}

// Finds the secrets that a client has put in the wrong place, such as the user name or the query.
bool has_misplaced_secret(const ExchangeRequest& request, const ExchangeRules& rules) {
  const auto is_secret = [&rules](const std::string& text) {
    return text.size() >= min_own_secret_bytes && plan_for_own({"", text}, rules);
  };
  const auto has_secret = [&is_secret](const auto& field) { return is_secret(field.first) || is_secret(field.second); };
  const auto basic = auth::decode_basic(request.authorization.value_or(""));
  const auto is_password = [](const auto& field) { return field.first == "password"; };
  return (basic && is_secret(basic->user)) || std::ranges::any_of(request.query, has_secret) ||
         std::ranges::any_of(request.query, is_password) ||
         (request.form && std::ranges::any_of(*request.form, has_secret));
}

}  // namespace

Result<cloud::Query> parse_form(std::string_view text) {
  // percent_decode() refuses only the encoded form, and an upstream might cut a parameter at this byte.
  if (text.contains('\0')) return make_error(ErrorCode::invalid, Subject::request, "the form contains a zero byte");
  cloud::Query fields;
  for (const auto part : std::views::split(text, '&')) {
    std::string field(part.begin(), part.end());
    if (field.empty()) continue;
    std::ranges::replace(field, '+', ' ');
    const std::size_t equals = std::min(field.find('='), field.size());
    const auto name = http::percent_decode(field.substr(0, equals));
    const auto value = http::percent_decode(field.substr(std::min(equals + 1, field.size())));
    if (!name || !value) return make_error(ErrorCode::invalid, Subject::request, "a parameter has a malformed escape");
    fields.emplace_back(*name, *value);
  }
  return fields;
}

std::vector<std::string> ExchangeRequest::values(std::string_view name) const {
  std::vector<std::string> found;
  for (const cloud::Query& fields : {form.value_or(cloud::Query()), query}) {
    for (const auto& [field, value] : fields) {
      if (field == name) found.push_back(value);
    }
  }
  return found;
}

ExchangePlan plan_exchange(const ExchangeRequest& request, const ExchangeRules& rules) {
  const auto credentials = credentials_in(request);
  if (!credentials) return {};
  // Only one credential is ever checked, so that a request cannot try many passwords.
  for (const auth::UserPassword& sent : *credentials) {
    if (std::optional<ExchangePlan> plan = plan_for_own(sent, rules)) return std::move(*plan);
  }
  const bool may_forward = rules.has_upstream && !has_misplaced_secret(request, rules);
  const auto has_user = [](const auth::UserPassword& sent) { return !sent.user.empty(); };
  const auto login = std::ranges::find_if(*credentials, has_user);
  // Without an upstream, an unknown user is checked like a known one, so that the delay reveals no names.
  if (login != credentials->end() && (rules.has_directory || !rules.has_upstream)) {
    return {Step::check_password, *login, may_forward && std::ranges::count_if(*credentials, has_user) == 1};
  }
  if (may_forward) return {Step::forward};
  return {credentials->empty() && !rules.has_upstream ? Step::admit_anonymous : Step::refuse};
}

}  // namespace hansa::bearer
