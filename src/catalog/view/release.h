// Queries for the revision at which tombstones released a manifest or blob, which is where its age begins (H6).
//
// A manifest that a client deletes releases its content with the delete. One that garbage collection removes has been
// unreferenced for a whole delay, and its content does not wait for another one. `catalog_parent.lost` of a row with
// only a tombstone holds that revision. It is 0 if this view has not seen the removal, which then counts itself.
//
// In both queries, ?1 is the id of the digest and ?2 that of the repository. They yield 0 or null without a tombstone.
#pragma once

#include <string_view>

namespace hansa::catalog {

inline constexpr std::string_view released_by_parents_query =
    "SELECT max(CASE WHEN h.manifest_create=0 AND h.lost>0 THEN h.lost ELSE h.tombstone_mod END) FROM catalog_ref r "
    "CROSS JOIN catalog_parent h ON h.id=r.parent WHERE r.digest=?1 AND r.repo=?2 AND r.kind<3";
inline constexpr std::string_view released_by_subject_query =
    "SELECT CASE WHEN s.manifest_create=0 AND s.lost>0 THEN s.lost ELSE s.tombstone_mod END FROM catalog_parent h "
    "CROSS JOIN catalog_parent s ON s.digest=h.subject AND s.repo=h.repo "
    "WHERE h.digest=?1 AND h.repo=?2 AND h.subject>0";

}  // namespace hansa::catalog
