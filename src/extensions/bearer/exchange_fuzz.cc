// Checks that arbitrary token requests and access claims are read without a crash, and that an API key in any parameter
// prevents forwarding. The first line of the input is the Authorization field, and the rest is the form.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "extensions/bearer/exchange.h"
#include "extensions/bearer/grants.h"
#include "net/cloud/url.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace bearer = hansa::bearer;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  static_cast<void>(bearer::read_grants(std::string(text), hansa::jose::numeric_date(1000)).has_value());

  const std::string_view field = text.substr(0, text.find('\n'));
  const auto form = bearer::parse_form(text.substr(field.size()));
  if (!form) return 0;
  HANSA_ASSERT(bearer::parse_form(hansa::cloud::encode_query(*form)).value() == *form,
               "the upstream must receive the parameters that were inspected");
  const bearer::ExchangeRules rules{.workload_tokens = {{{.issuer = "i"}, {"a"}}},
                                    .browser_tokens = {},
                                    .is_local_user = [](const std::string& user) { return user == "alice"; },
                                    .has_directory = size % 2 == 0,
                                    .has_upstream = true};
  const bearer::ExchangePlan plan = bearer::plan_exchange({.authorization = std::string(field), .form = *form}, rules);
  if (plan.step != bearer::ExchangePlan::Step::forward && !plan.forward_if_refused) return 0;
  for (const auto& [name, value] : *form) {
    HANSA_ASSERT(!value.starts_with("zak_") || value.size() < 36, "an API key must not be forwarded");
  }
  return 0;
}
