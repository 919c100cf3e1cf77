#include "catalog/view/parent_marks.h"

#include <string_view>

namespace hansa::catalog {
namespace {

// In each statement, ?1 is the id of a parent.
struct MarkStatements {
  std::string_view read;  // Yields the members of MarkState.
  std::string_view inherited;
  std::string_view write;
};

constexpr MarkStatements tagged_mark{
    .read =
        "SELECT tagged, manifest_create>0 AND EXISTS(SELECT 1 FROM catalog_tag t WHERE t.digest=h.digest AND "
        "t.repo=h.repo AND t.mod>=h.manifest_create), manifest_create>0 FROM catalog_parent h WHERE id=?1",
    .inherited =
        "SELECT 1 FROM catalog_parent h WHERE id=?1 AND (EXISTS(SELECT 1 FROM catalog_parent s WHERE "
        "s.digest=h.subject AND s.repo=h.repo AND s.tagged) OR (SELECT 1 FROM catalog_ref r CROSS JOIN "
        "catalog_parent p ON p.id=r.parent WHERE r.digest=h.digest AND r.repo=h.repo AND r.kind<3 AND p.is_index "
        "AND p.tagged ORDER BY r.parent DESC LIMIT 1))",
    .write = "UPDATE catalog_parent SET tagged=?2 WHERE id=?1"};

// This is the rule of History::keeps_tombstone(). The activity tables have digests as text.
constexpr MarkStatements held_mark{
    .read =
        "SELECT held, EXISTS(SELECT 1 FROM catalog_change INDEXED BY catalog_change_keeps WHERE scope=r.name AND "
        "old='sha'||(8*length(d.name)-8)||':'||lower(hex(substr(d.name, 2))) AND keeps=1), "
        "(manifest_create>0 OR state<>2) AND EXISTS(SELECT 1 FROM catalog_change INDEXED BY catalog_change_keeps "
        "WHERE scope=r.name AND keeps=1) FROM catalog_parent h CROSS JOIN catalog_repo r ON r.id=h.repo "
        "CROSS JOIN catalog_digest d ON d.id=h.digest WHERE h.id=?1",
    .inherited =
        "SELECT 1 FROM catalog_parent h WHERE id=?1 AND (EXISTS(SELECT 1 FROM catalog_parent s WHERE "
        "s.digest=h.subject AND s.repo=h.repo AND s.held) OR (SELECT 1 FROM catalog_ref r CROSS JOIN "
        "catalog_parent p ON p.id=r.parent WHERE r.digest=h.digest AND r.repo=h.repo AND r.kind<3 AND p.is_index "
        "AND p.held ORDER BY r.parent DESC LIMIT 1))",
    .write = "UPDATE catalog_parent SET held=?2 WHERE id=?1"};

struct MarkState {
  bool marked = false;
  bool direct = false;  // It has a tag or a hold of its own.
  bool may_inherit = false;
};

// It first removes every mark that may have lost its reason, and then derives marks again. Counting the marked owners
// would not do, because an index can list its own subject, and the two would keep each other marked.
class MarkUpdate {
 public:
  MarkUpdate(meta::sqlite::Connection& connection, const MarkStatements& sql, std::set<std::int64_t>& visited)
      : connection_(connection), sql_(sql), visited_(visited) {}

  Result<void> run() {
    for (open_.assign(visited_.begin(), visited_.end()); !open_.empty();) HANSA_RETURN_IF_ERROR(retract(take()));
    for (open_.assign(visited_.begin(), visited_.end()); !open_.empty();) HANSA_RETURN_IF_ERROR(derive(take()));
    return {};
  }

 private:
  std::int64_t take() {
    const std::int64_t parent = open_.back();
    open_.pop_back();
    return parent;
  }

  Result<MarkState> state_of(std::int64_t parent) {
    HANSA_TRY(auto read, connection_.prepare(sql_.read));
    HANSA_TRY(const bool found, read.bind(1, parent).step());
    return found ? MarkState{read.column_int(0) != 0, read.column_int(1) != 0, read.column_int(2) != 0} : MarkState{};
  }

  Result<void> retract(std::int64_t parent) {
    HANSA_TRY(const MarkState state, state_of(parent));
    return state.marked && !state.direct ? set(parent, false) : Result<void>();
  }

  Result<void> derive(std::int64_t parent) {
    HANSA_TRY(const MarkState state, state_of(parent));
    if (state.marked || (!state.direct && !state.may_inherit)) return {};
    if (!state.direct) {
      HANSA_TRY(auto find, connection_.prepare(sql_.inherited));
      HANSA_TRY(const bool inherits, find.bind(1, parent).step());
      if (!inherits) return {};
    }
    return set(parent, true);
  }

  Result<void> set(std::int64_t parent, bool marked) {
    visited_.insert(parent);
    HANSA_TRY(const auto dependents, dependents_of(connection_, parent));
    open_.insert(open_.end(), dependents.begin(), dependents.end());
    HANSA_TRY(auto write, connection_.prepare(sql_.write));
    return write.bind(1, parent).bind(2, std::int64_t{marked}).run();
  }

  meta::sqlite::Connection& connection_;
  const MarkStatements& sql_;
  std::set<std::int64_t>& visited_;
  std::vector<std::int64_t> open_;
};

}  // namespace

Result<std::vector<std::int64_t>> dependents_of(meta::sqlite::Connection& connection, std::int64_t parent) {
  HANSA_TRY(auto list,
            connection.prepare(
                "SELECT c.id FROM catalog_parent h CROSS JOIN catalog_ref r ON r.parent=h.id CROSS JOIN catalog_parent "
                "c ON c.digest=r.digest AND c.repo=h.repo WHERE h.id=?1 AND h.is_index AND r.kind<3 UNION ALL "
                "SELECT c.id FROM catalog_parent h CROSS JOIN catalog_parent c INDEXED BY catalog_parent_subject "
                "ON c.subject=h.digest WHERE h.id=?1 AND c.subject>0 AND c.repo=h.repo"));
  list.bind(1, parent);
  std::vector<std::int64_t> dependents;
  while (true) {
    HANSA_TRY(const bool row, list.step());
    if (!row) return dependents;
    dependents.push_back(list.column_int(0));
  }
}

Result<void> update_marks(meta::sqlite::Connection& connection, std::set<std::int64_t>& parents) {
  HANSA_RETURN_IF_ERROR(MarkUpdate(connection, tagged_mark, parents).run());
  return MarkUpdate(connection, held_mark, parents).run();
}

}  // namespace hansa::catalog
