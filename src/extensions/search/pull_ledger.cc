#include "extensions/search/pull_ledger.h"

#include <fmt/core.h>

#include "catalog/records/pull_records.h"

namespace hansa::search {
namespace {

std::map<std::string, catalog::PullCounts> pulls_in(const std::string& key, const std::string& value) {
  if (value.empty()) return {};
  if (key.starts_with(pull_batch_keys)) {
    if (auto batch = catalog::decode<catalog::PullBatchRecord>(value)) return std::move(batch->repositories);
  } else if (const auto page = catalog::decode<catalog::PullPageRecord>(value)) {
    return {std::pair(key.substr(0, key.find('@')).substr(pull_page_keys.size()), page->entries)};
  }
  return {};
}

}  // namespace

std::set<PulledManifest> changed_pulls(const std::string& key, const std::string& before, const std::string& after) {
  std::map<PulledManifest, std::pair<catalog::PullCount, catalog::PullCount>> counts;
  for (const bool is_old : {true, false}) {
    for (const auto& [repository, pulls] : pulls_in(key, is_old ? before : after)) {
      for (const auto& [reference, count] : pulls) {
        if (reference.starts_with(':') || !reference.contains(':')) continue;  // It is not a digest.
        auto& both = counts[{repository, catalog::pull_id(reference)}];
        catalog::merge_pulls(is_old ? both.first : both.second, count);
      }
    }
  }
  std::set<PulledManifest> changed;
  for (const auto& [manifest, both] : counts) {
    if (both.first.pulls != both.second.pulls || both.first.last_ms != both.second.last_ms) changed.insert(manifest);
  }
  return changed;
}

Result<void> PullLedger::refresh(catalog::Snapshot& view) {
  HANSA_TRY(const auto records, view.range(pull_batch_keys, "", max_unmerged_batches));
  std::string batches;
  for (const meta::KeyValue& record : records) batches += fmt::format("{} {} ", record.key, record.mod);
  if (batches == batches_) return {};
  batches_ = std::move(batches);
  unmerged_.clear();
  for (const meta::KeyValue& record : records) {
    for (const auto& [repository, counts] : pulls_in(record.key, record.value)) {
      catalog::merge_pulls(unmerged_[repository], counts);
    }
  }
  return {};
}

Result<PullEntry> PullLedger::pulls_of(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                       const std::string& id) {
  catalog::PullCount sum;
  const auto add = [&](const catalog::PullCounts& counts) {
    if (const auto found = counts.find(id); found != counts.end()) catalog::merge_pulls(sum, found->second);
  };
  if (const auto batched = unmerged_.find(repository.text()); batched != unmerged_.end()) add(batched->second);
  const std::string prefix = catalog::pull_pages_of(repository);
  HANSA_TRY(const auto pages, view.range(prefix, prefix + id, 1));
  if (!pages.empty()) {
    HANSA_TRY(const auto page, catalog::decode<catalog::PullPageRecord>(pages.front().value));
    add(page.entries);
  }
  return PullEntry{.count = sum.pulls, .last = from_milliseconds(sum.last_ms)};
}

}  // namespace hansa::search
