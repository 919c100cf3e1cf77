#include "net/cloud/provider_settings.h"

#include <algorithm>
#include <utility>

#include "base/strings.h"
#include "net/cloud/exchange.h"

namespace hansa::cloud {

Result<void> check_setting(SettingName name, std::string_view value, const std::string& where) {
  const ProviderSetting& row = name.row;
  const auto is_value = [value](std::string_view accepted) { return strings::equal_ignoring_case(accepted, value); };
  if (value.empty() || (row.is_followed && row.values.empty())) return {};
  if (std::ranges::any_of(strings::split(row.values, ' '), is_value)) return {};
  std::string message = where + (row.values.empty() ? "" : " is \"" + quote_provider(value) + "\", which");
  message += " is not supported; ";
  message += row.is_followed ? "use one of: " + strings::replace_all(row.values, " ", ", ")
                             : strings::replace_all(row.text, "`", "");
  return make_error(ErrorCode::invalid, Subject::config, std::move(message));
}

Result<void> check_variables(const DriverPorts& ports, std::initializer_list<SettingName> names) {
  for (const SettingName name : names) {
    const std::string variable(name.row.variable);
    HANSA_RETURN_IF_ERROR(check_setting(name, ports.environment(variable), variable));
  }
  return {};
}

}  // namespace hansa::cloud
