#include "extensions/history/owners.h"

#include "registry/permissions.h"

namespace hansa::history {

catalog::Author author_of(const auth::Identity& caller, std::string_view address) {
  return registry::author_of(caller, address);
}

}  // namespace hansa::history
