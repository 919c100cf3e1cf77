#include "extensions/namespaces/readers.h"

#include <algorithm>

#include "extensions/namespaces/plans.h"
#include "extensions/namespaces/records.h"

namespace hansa::namespaces {

Result<oci::NamespaceAccess> read_namespace_access(catalog::Snapshot& view, const std::string& name) {
  HANSA_TRY(const auto record, catalog::find_record<Namespace>(view, keys::name_space(name)));
  if (!record || record->is_deleted()) return oci::NamespaceAccess{name};
  std::vector<std::string> readers;
  for (const Member& one : record->members) readers.push_back(oci::member_reader(one.is_group, one.name, one.source));
  HANSA_TRY(const auto robots, robots_in(view, name));
  for (const accounts::RobotRecord& robot : robots)
    readers.push_back(oci::robot_reader(std::string(short_name_of(robot))));
  const std::string visibility(auth::to_string(std::max(record->visibility, record->suspended_visibility)));
  return oci::NamespaceAccess{name, true, visibility, record->id(), std::move(readers)};
}

}  // namespace hansa::namespaces
