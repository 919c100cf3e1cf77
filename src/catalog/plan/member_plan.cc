#include "catalog/plan/member_plan.h"

#include "base/strings.h"

namespace hansa::catalog {
namespace {

std::string canonical_address(std::string_view address) {
  std::string out = strings::lower(strings::trim_end(address, "/"));
  const bool default_port =
      (out.starts_with("http://") && out.ends_with(":80")) || (out.starts_with("https://") && out.ends_with(":443"));
  if (default_port) out.erase(out.rfind(':'));
  return out;
}

Error address_taken(std::string_view setting, const std::string& address, std::string_view id) {
  return make_error(ErrorCode::conflict, Subject::config,
                    std::string(setting) + " " + address + " is already the address of the live member " +
                        std::string(id) +
                        "; give this machine its own address, or stop that member if this machine replaces it");
}

}  // namespace

bool is_same_address(std::string_view a, std::string_view b) {
  return !a.empty() && canonical_address(a) == canonical_address(b);
}

Result<void> check_distinct(const NodeAddresses& own, std::string_view id, const NodeAddresses& other) {
  if (is_same_address(own.client, other.client)) return address_taken("cluster.node.url", own.client, id);
  if (is_same_address(own.peer, other.peer)) return address_taken("cluster.node.peer", own.peer, id);
  return {};
}

}  // namespace hansa::catalog
