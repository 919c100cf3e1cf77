// The interface through which the catalog uses read leases (docs/design/read-leases.md). The module read_lease
// implements it. Callers use the methods of Catalog, which also work without an implementation.
//
// A *scope* names the records on which an answer depends: it is the name of a repository, the key of one record that
// belongs to no repository, or all_records. The text of a scope must outlive the task that receives it.
//
// Thread safety: all methods may be called from any executor.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/io/task.h"
#include "base/result.h"
#include "store/meta/store.h"

namespace hansa::catalog {

inline constexpr std::string_view all_records;

// Set in meta::BarrierResult::round if a lease took the place of the barrier. Reads of one scope have the same round
// until that scope changes.
inline constexpr std::uint64_t leased_round = std::uint64_t{1} << 63U;
constexpr bool is_leased(const meta::BarrierResult& result) {
  return (result.round & leased_round) != 0;
}

class ReadLeases {
 public:
  virtual ~ReadLeases() = default;
  // See the methods of Catalog with the same names.
  virtual io::Task<Result<meta::BarrierResult>> begin_read(std::string_view scope) = 0;
  virtual bool is_stable(std::string_view scope, meta::Revision revision) const = 0;
  virtual io::Task<Result<void>> await_stable(std::string_view scope, meta::Revision revision) = 0;
  // Returns true if a node that has not applied `commit` could give a wrong answer under its lease.
  virtual bool affects_readers(const meta::Commit& commit) const = 0;
  // Waits until this node's own commit at `revision` is stable. Fails only with ErrorCode::cancelled.
  virtual io::Task<Result<void>> await_commit(meta::Revision revision) = 0;
};

}  // namespace hansa::catalog
