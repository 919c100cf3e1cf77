#include "extensions/backup/revocations.h"

#include <map>
#include <string>
#include <utility>

#include "base/json.h"
#include "catalog/records/key_names.h"

namespace hansa::backup {
namespace {

struct GrantVersion {
  Grant grant;
  std::string terms;  // Differs if the grant has changed.
};
using GrantVersions = std::map<std::pair<std::string, std::string>, GrantVersion>;  // By kind and id.

std::string terms_of_grant(const RecordEntry& record, const Grant& grant) {
  // The record of a namespace has many grants, and none of them has a secret.
  if (record.key.starts_with(catalog::key_name::name_space)) return grant.detail;
  Json value = parse_json(record.value);
  if (!value.is_object()) return record.value;
  value.erase("op");
  value.erase("used");
  return format_json(value);
}

io::Task<Result<GrantVersions>> valid_grants_of(Destination& destination, const Generation& generation) {
  GrantVersions versions;
  for (const oci::Digest& digest : generation.segments) {
    HANSA_CO_TRY(const Segment segment, co_await destination.read_segment(digest));
    for (const RecordEntry& record : segment.records) {
      HANSA_CO_TRY(const std::vector<Grant> grants, grants_in(record.key, record.value));
      for (const Grant& grant : grants) {
        if (!grant.suspended) versions[{grant.kind, grant.id}] = {grant, terms_of_grant(record, grant)};
      }
    }
  }
  co_return versions;
}

}  // namespace

io::Task<Result<std::vector<Revocation>>> revocations_since(Destination& destination, Generation earlier) {
  HANSA_CO_TRY(const Generation newest, co_await destination.read_generation(std::nullopt));
  HANSA_CO_TRY(const GrantVersions before, co_await valid_grants_of(destination, earlier));
  HANSA_CO_TRY(const GrantVersions after, co_await valid_grants_of(destination, newest));
  std::vector<Revocation> revocations;
  for (const auto& [id, version] : before) {
    const auto kept = after.find(id);
    const bool exists = kept != after.end();
    if (!exists || kept->second.terms != version.terms) revocations.push_back({version.grant, exists});
  }
  co_return revocations;
}

}  // namespace hansa::backup
