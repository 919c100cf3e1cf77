#include "catalog/plan/plan_namespace.h"

#include <utility>

#include "catalog/records/key_names.h"

namespace hansa::catalog {

std::string open_marker_key(std::string_view name_space) {
  return std::string(key_name::open_namespace).append(name_space);
}

Result<void> require_open(Snapshot& view, std::string_view name_space, meta::Commit& commit) {
  std::string key = open_marker_key(name_space);
  HANSA_TRY(const meta::Revision mod, view.mod_of(key));
  if (mod == 0) {
    return make_error(ErrorCode::denied, Subject::repository,
                      "the namespace " + std::string(name_space) +
                          " is being deleted; an administrator opens it again with `hansa namespaces restore " +
                          std::string(name_space) + "`");
  }
  commit.compares.push_back({.key = std::move(key), .equals = mod});
  return {};
}

}  // namespace hansa::catalog
