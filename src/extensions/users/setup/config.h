// The key http.auth.localUsers. It is stored in Auth::local_users.
#pragma once

#include "host/config/feature.h"

namespace hansa::config {

extern const Feature users_feature;

}  // namespace hansa::config
