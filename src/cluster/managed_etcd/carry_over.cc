#include "cluster/managed_etcd/carry_over.h"

#include <fmt/core.h>

#include <algorithm>
#include <limits>
#include <map>
#include <span>

#include "catalog/query/record_reads.h"
#include "store/meta/etcd/load_pages.h"
#include "store/meta/etcd/packed_values.h"
#include "store/meta/leased_keys.h"

namespace hansa::managed_etcd {
namespace {

using meta::etcd::TxnOperation;

constexpr std::size_t carry_page_keys = 1000;
constexpr io::Duration carry_call_deadline = std::chrono::minutes(1);
constexpr meta::Revision revisions_per_progress_line = 10'000;

bool is_carried(std::string_view key) {
  return key != meta::head_key && !meta::is_leased_key(key);
}

struct ViewDifference {
  std::size_t records = 0;
  std::vector<std::string> surplus;  // The keys that only etcd has.
  // The view's revision of the earliest write that etcd lacks.
  meta::Revision since = std::numeric_limits<meta::Revision>::max();
};

// Compares a page of etcd with the view's records after the key `after`, which it advances. The last page is compared
// with all remaining records.
Result<void> compare_page(meta::Snapshot& view, std::span<const meta::KeyValue> page, bool is_last, std::string& after,
                          ViewDifference& out) {
  std::map<std::string, const meta::KeyValue*> in_etcd;
  for (const auto& record : page) in_etcd.emplace(record.key, &record);
  for (bool more = is_last || !page.empty(); more;) {
    HANSA_TRY(auto records, view.range("", after, carry_page_keys));
    if (!is_last) std::erase_if(records, [&page](const auto& record) { return record.key > page.back().key; });
    more = records.size() == carry_page_keys;
    for (const auto& record : records) {
      after = record.key;
      const auto stored = in_etcd.extract(record.key);
      const bool created = stored && stored.mapped()->create == record.create;
      const bool equal = created && stored.mapped()->mod == record.mod && stored.mapped()->value == record.value;
      if (equal || !is_carried(record.key)) continue;
      ++out.records;
      out.since = std::min(out.since, created ? record.mod : record.create);
    }
  }
  for (const auto& [key, record] : in_etcd) {
    if (!is_carried(key)) continue;
    ++out.records;
    out.surplus.push_back(key);
  }
  return {};
}

io::Task<Result<ViewDifference>> find_view_difference(const ViewReader& read, meta::etcd::Channel& etcd,
                                                      const std::string& prefix) {
  ViewDifference difference;
  meta::etcd::LoadPages pages(prefix);
  std::string after;
  for (bool more = true; more;) {
    const meta::etcd::RangeRequest next{.key = pages.key(), .end = pages.end(), .limit = carry_page_keys};
    HANSA_CO_TRY(auto page, co_await etcd.range(next, carry_call_deadline));
    more = pages.advance(page, carry_page_keys);
    for (auto& record : page.values) {
      record.key.erase(0, prefix.size());
      record.value = meta::etcd::unpack_value(record.key, std::move(record.value));
    }
    HANSA_CO_TRY(const auto view, read());
    HANSA_CO_RETURN_IF_ERROR(compare_page(*view, page.values, !more, after, difference));
  }
  co_return difference;
}

struct ViewReplay {
  std::vector<std::string> deletes;                           // They come first.
  std::map<meta::Revision, std::vector<std::string>> writes;  // The keys, by their revision in the view.
};

// Every write from the earliest missing one on is repeated, because a record that stayed in place would otherwise
// become older than a repeated one. A record is written at its creation and at its last change.
Result<ViewReplay> plan_replay(const ViewReader& read, ViewDifference difference) {
  HANSA_TRY(const auto view, read());
  // The empty write takes etcd to the view's revision even if the last changes were deletes.
  ViewReplay replay{.deletes = std::move(difference.surplus), .writes = {{view->revision(), {}}}};
  for (catalog::RecordScan pages("", carry_page_keys); !pages.done();) {
    HANSA_TRY(const auto page, pages.next(*view));
    for (const auto& record : page) {
      if (record.mod < difference.since || !is_carried(record.key)) continue;
      replay.writes[record.mod].push_back(record.key);
      if (record.create < difference.since) continue;
      replay.deletes.push_back(record.key);
      if (record.create != record.mod) replay.writes[record.create].push_back(record.key);
    }
  }
  return replay;
}

// The value of a record at its creation is unknown, and a later write replaces it. It stays empty, so that the commit
// is no larger than the original one.
Result<std::vector<TxnOperation>> puts_at(const ViewReader& read, meta::Revision revision,
                                          const std::vector<std::string>& keys) {
  HANSA_TRY(const auto view, read());
  std::vector<TxnOperation> puts;
  for (const std::string& key : keys) {
    HANSA_TRY(const auto record, view->get(key));
    puts.push_back({.key = key, .value = {}});
    if (record->mod == revision) puts.back().value = meta::etcd::pack_value(key, record->value);
  }
  return puts;
}

// Writes `head` too, as every commit does, and so makes a revision even without operations.
io::Task<Result<meta::Revision>> commit_operations(meta::etcd::Channel& etcd, const std::string& prefix,
                                                   std::vector<TxnOperation> operations) {
  operations.push_back({.key = std::string(meta::head_key), .value = meta::head_value("recovery", 0)});
  for (auto& operation : operations) operation.key.insert(0, prefix);
  const meta::etcd::TxnRequest request{.compares = {}, .success = std::move(operations), .failure = {}};
  HANSA_CO_TRY(const auto reply, co_await etcd.txn(request, carry_call_deadline));
  co_return reply.header.revision;
}

}  // namespace

io::Task<Result<void>> delete_records(meta::etcd::Channel& etcd, std::string prefix, std::vector<std::string> keys) {
  while (!keys.empty()) {
    std::vector<TxnOperation> batch;
    for (; !keys.empty() && batch.size() < meta::max_writes; keys.pop_back())
      batch.push_back({.kind = TxnOperation::Kind::remove, .key = std::move(keys.back()), .value = {}});
    HANSA_CO_RETURN_IF_ERROR(co_await commit_operations(etcd, prefix, std::move(batch)));
  }
  co_return {};
}

io::Task<Result<std::size_t>> carry_over_view(ViewReader view, meta::etcd::Channel& etcd, std::string prefix,
                                              ProgressLines progress) {
  HANSA_CO_TRY(ViewDifference difference, co_await find_view_difference(view, etcd, prefix));
  const std::size_t records = difference.records;
  HANSA_CO_TRY(ViewReplay replay, plan_replay(view, std::move(difference)));
  HANSA_CO_RETURN_IF_ERROR(co_await delete_records(etcd, prefix, std::move(replay.deletes)));
  HANSA_CO_TRY(const auto status, co_await etcd.status(carry_call_deadline));
  meta::Revision reached = status.header.revision;
  for (auto next = replay.writes.begin(); next != replay.writes.end();) {
    std::vector<TxnOperation> puts;  // It stays empty until etcd has reached the revision before the next write.
    if (reached + 1 >= next->first) {
      HANSA_CO_TRY(puts, puts_at(view, next->first, next->second));
      ++next;
    }
    HANSA_CO_TRY(reached, co_await commit_operations(etcd, prefix, std::move(puts)));
    if (reached % revisions_per_progress_line == 0)
      progress(fmt::format("Reached revision {} of {}.", reached, replay.writes.rbegin()->first));
  }
  co_return records;
}

}  // namespace hansa::managed_etcd
