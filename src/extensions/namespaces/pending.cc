#include "extensions/namespaces/pending.h"

#include <optional>
#include <utility>

#include "base/io/wait.h"
#include "catalog/plan/plan_parts.h"
#include "catalog/query/usage.h"
#include "extensions/accounts/stored.h"
#include "extensions/history/limits.h"
#include "extensions/namespaces/removal.h"

namespace hansa::namespaces {
namespace {

struct DuePending {
  meta::KeyValue stored;
  std::optional<Removal> removal = {};  // If unset, only the Pending record goes.
};

Result<bool> fits_its_quota(catalog::Snapshot& view, const Namespace& record) {
  if (record.max_bytes() == 0) return true;
  HANSA_TRY(const catalog::NamespaceUsage usage, catalog::Usage(view).of(record.name));
  HANSA_TRY(const std::uint64_t kept, catalog::Usage(view).kept_by(record.name));
  return usage.complete && usage.bytes <= record.max_bytes() && kept < history::kept_bytes_limit(record.max_bytes());
}

// Advances `after` to the record that it returns.
Result<std::optional<DuePending>> next_due(catalog::Snapshot& view, const history::Settings& settings,
                                           std::string& after) {
  while (true) {
    HANSA_TRY(const auto page, view.range(keys::pending_prefix, after, 1));
    if (page.empty()) return std::optional<DuePending>();
    after = page[0].key;
    const std::string name = after.substr(keys::pending_prefix.size());
    HANSA_TRY(const auto record, catalog::find_record<Namespace>(view, keys::name_space(name)));
    if (!record) return std::optional(DuePending{page[0]});
    HANSA_TRY(const std::int64_t age_ms, view.measured_age(page[0].mod));
    if (age_ms < io::milliseconds_in(settings.minimum_of(std::chrono::milliseconds(record->keep_content_ms)))) continue;
    if (record->is_deleted()) {
      return std::optional(DuePending{page[0], Removal{.name = name, .version = record->operation, .author = {}}});
    }
    HANSA_TRY(const bool fits, fits_its_quota(view, *record));
    if (fits) return std::optional(DuePending{page[0]});
  }
}

io::Task<Result<void>> settle_one(catalog::Catalog& catalog, history::Service& history, const DuePending& due) {
  if (due.removal) co_return co_await remove_namespace(catalog, &history, *due.removal);
  catalog::Planner planner = [&due](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const meta::Revision mod, planning.view.mod_of(due.stored.key));
    if (mod != due.stored.mod) return catalog::Plan{};
    catalog::Draft draft(planning.operation);
    draft.same(due.stored.key, mod).remove(due.stored.key);
    return std::move(draft).plan();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(planner)));
  co_return {};
}

}  // namespace

io::Task<Result<void>> settle_pending(catalog::Catalog& catalog, history::Service& history) {
  Result<void> result;
  for (std::string after;;) {
    auto find = [&] { return catalog.read(next_due, history.settings(), after); };
    HANSA_CO_TRY(const auto due, co_await io::blocking(io::Pool::disk, std::move(find)));
    if (!due) co_return result;
    Result<void> done = co_await settle_one(catalog, history, *due);
    if (done || done.error().code == ErrorCode::not_found) continue;  // Another node was first.
    if (done.error().code == ErrorCode::cancelled) co_return done;
    result = std::move(done);
  }
}

}  // namespace hansa::namespaces
