// Says for an operator how a record differs after a rollback of the metadata.
//
// Thread safety: the function is pure.
#pragma once

#include <string>

#include "store/meta/store.h"

namespace hansa::node {

// Implements meta::DescribeDifference for images, access and the activity log. Examples:
//
//   tag/team/app:v1 was sha256:1f..., is absent
//   account/local-user/eve differs in disabled (was true, is false)
std::string describe_difference(const meta::KeyValue* before, const meta::KeyValue* now);

}  // namespace hansa::node
