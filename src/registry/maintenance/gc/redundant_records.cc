#include "registry/maintenance/gc/redundant_records.h"

#include <algorithm>
#include <limits>
#include <span>
#include <utility>
#include <vector>

#include "catalog/plan/plan_redundant.h"
#include "catalog/records/route.h"

namespace hansa::maintenance {
namespace {

constexpr std::size_t redundant_scan_page = 500;  // Records per read transaction, so that it stays short (T7).

// One pass over the records of one kind.
class RedundantSweep {
 public:
  RedundantSweep(const catalog::RedundantKind& kind, const Options& options, const std::string& store)
      : kind_(kind),
        options_(options),
        store_(store),
        grace_{catalog::sweep_age, io::milliseconds_in(options.of_store(store).grace)},
        scan_(kind.prefix, redundant_scan_page) {}

  io::Task<Result<void>> run(catalog::Catalog& catalog, RecordRemover& remover, std::size_t limit) {
    while (!scan_.done() && limit > 0) {
      io::TaskContext& context = co_await io::current_context();
      if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "garbage collection was cancelled");
      auto query = [this](catalog::Snapshot& view) { return next_candidates(view); };
      HANSA_CO_TRY(auto found, co_await catalog.read(catalog::Freshness::local, io::Pool::metadata, std::move(query)));
      found.resize(std::min(found.size(), limit));
      limit -= found.size();
      for (std::size_t at = 0; at < found.size(); at += kind_.per_commit) {
        HANSA_CO_TRY(const auto leader, co_await remover.hold_leadership());
        if (!leader) co_return {};
        const auto chunk = std::span(found).subspan(at, std::min(kind_.per_commit, found.size() - at));
        catalog::Planner plan = [this, chunk, leader](const catalog::Planning& planning) {
          return plan_remove_redundant(planning, kind_, chunk, grace_, leader);
        };
        HANSA_CO_RETURN_IF_ERROR(co_await remover.remove(std::move(plan)));
      }
    }
    co_return {};
  }

 private:
  Result<std::vector<std::string>> next_candidates(catalog::Snapshot& view) {
    HANSA_TRY(auto page, scan_.next(view));
    std::vector<std::string> found;
    for (meta::KeyValue& record : page) {
      const auto name = kind_.repository_of(record.key);
      if (!name || catalog::store_of(*name, options_.sub_paths) != store_) continue;
      meta::Commit removal;
      HANSA_RETURN_IF_ERROR(kind_.add_removal(view, *name, record.key, grace_, removal));
      if (!removal.deletes.empty()) found.push_back(std::move(record.key));
    }
    return found;
  }

  const catalog::RedundantKind& kind_;
  const Options& options_;
  const std::string& store_;
  const catalog::SweepAge grace_;
  catalog::RecordScan scan_;
};

}  // namespace

std::size_t redundant_removal_limit(bool manual, io::Duration interval) {
  if (manual) return std::numeric_limits<std::size_t>::max();
  const auto hours = static_cast<std::size_t>(interval / std::chrono::hours(1));
  return std::max<std::size_t>(hours, 1) * redundant_removals_per_hour;
}

io::Task<Result<void>> sweep_redundant_records(catalog::Catalog& catalog, RecordRemover& remover,
                                               const Options& options, std::string store, std::size_t limit) {
  for (const catalog::RedundantKind& kind : catalog::redundant_kinds()) {
    RedundantSweep sweep(kind, options, store);
    auto swept = co_await sweep.run(catalog, remover, limit);
    if (!swept && swept.error().code != ErrorCode::out_of_space) co_return swept;
  }
  co_return {};
}

}  // namespace hansa::maintenance
