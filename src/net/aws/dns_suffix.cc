#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "net/aws/target.h"

namespace hansa::aws {
namespace {

struct Partition {
  std::string_view region_prefix;
  std::string_view suffix;
  std::string_view dual_stack_suffix;
};

constexpr std::array<Partition, 7> partitions = {{
    {"cn-", "amazonaws.com.cn", "api.amazonwebservices.com.cn"},
    {"eusc-", "amazonaws.eu", "api.amazonwebservices.eu"},
    {"us-iso-", "c2s.ic.gov", "api.aws.ic.gov"},
    {"us-isob-", "sc2s.sgov.gov", "api.aws.scloud"},
    {"us-isof-", "csp.hci.ic.gov", "api.aws.hci.ic.gov"},
    {"eu-isoe-", "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"},
    {"", "amazonaws.com", "api.aws"},
}};

const Partition& partition_of(std::string_view region) {
  return *std::ranges::find_if(partitions,
                               [region](const Partition& p) { return region.starts_with(p.region_prefix); });
}

}  // namespace

std::string dns_suffix(std::string_view region) {
  return std::string(partition_of(region).suffix);
}

std::string dual_stack_dns_suffix(std::string_view region) {
  return std::string(partition_of(region).dual_stack_suffix);
}

bool is_amazon_s3(const std::string& host) {
  const std::string dotted = "." + host;
  const auto has_suffix = [&dotted](const Partition& partition) {
    return dotted.ends_with("." + std::string(partition.suffix)) ||
           dotted.ends_with("." + std::string(partition.dual_stack_suffix));
  };
  // Customers' own machines and load balancers also have names in Amazon's domains.
  return std::ranges::any_of(partitions, has_suffix) && (dotted.contains(".s3.") || dotted.contains(".s3-")) &&
         !dotted.contains(".elb.");
}

}  // namespace hansa::aws
