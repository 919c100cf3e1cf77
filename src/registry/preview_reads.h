// The reads of a preview obey all rules of a pull, but are not recorded as a use. Otherwise a dry run would change the
// download counts and what retention keeps.
//
// Thread safety: the functions keep no state.
#pragma once

#include "registry/auth/access.h"

namespace hansa::registry {

inline constexpr const char* preview_method = "preview";  // No request of a client has it.

inline void mark_as_preview(auth::Access& reader) {
  reader.set_origin({.address = {}, .method = preview_method, .user_agent = {}});
}

inline bool is_preview(const auth::Access& reader) {
  return reader.origin() != nullptr && reader.origin()->method == preview_method;
}

}  // namespace hansa::registry
