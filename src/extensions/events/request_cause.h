// Describes the request of a client as the cause of an event.
#pragma once

#include "extensions/events/recorder.h"
#include "registry/auth/access.h"

namespace hansa::events {

inline Cause cause_of(const auth::Access& who) {
  const auth::RequestOrigin* origin = who.origin();
  if (origin == nullptr) return {};
  return {.actor = who.identity().user,
          .address = origin->address,
          .method = origin->method,
          .user_agent = origin->user_agent};
}

}  // namespace hansa::events
