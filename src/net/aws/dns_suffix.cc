#include <array>
#include <string>
#include <string_view>
#include <utility>

#include "net/aws/target.h"

namespace hansa::aws {

std::string dns_suffix(std::string_view region) {
  static constexpr std::array<std::pair<std::string_view, const char*>, 6> partitions = {{
      {"cn-", "amazonaws.com.cn"},
      {"eusc-", "amazonaws.eu"},
      {"us-iso-", "c2s.ic.gov"},
      {"us-isob-", "sc2s.sgov.gov"},
      {"us-isof-", "csp.hci.ic.gov"},
      {"eu-isoe-", "cloud.adc-e.uk"},
  }};
  for (const auto& [prefix, suffix] : partitions) {
    if (region.starts_with(prefix)) return suffix;
  }
  return "amazonaws.com";
}

}  // namespace hansa::aws
