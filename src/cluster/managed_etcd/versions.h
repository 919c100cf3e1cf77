// Decides which versions of etcd may run on a cluster's data. etcd finds an unsupported change only when the new
// program starts, after the old one has been stopped. The rules are those of etcd's upgrade guides for 3.5, 3.6 and
// 3.7.
//
// A version is a text such as "3.4.23". An unknown version, which is any other text, passes the checks.
//
// Thread safety: the functions are pure.
#pragma once

#include <string_view>

#include "base/result.h"

namespace hansa::managed_etcd {

// Checks that the version `program` can read data of the version `data`. It must have the same minor version or the
// next one. Fails with ErrorCode::unsupported and names the version to install.
Result<void> check_data_version(std::string_view data, std::string_view program);

// Checks that `program` may be a member of a cluster whose oldest member has the version `oldest`. Beyond the rule
// above, the step to 3.6 needs 3.5.26 on all members, and the step to 3.7 needs 3.6.11.
Result<void> check_member_version(std::string_view oldest, std::string_view program);

}  // namespace hansa::managed_etcd
