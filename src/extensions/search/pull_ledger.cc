#include "extensions/search/pull_ledger.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace hansa::search {
namespace {

void add_counts(catalog::PullCounts& sum, const catalog::PullCounts& counts) {
  for (const auto& [reference, count] : counts) {
    catalog::PullCount& total = sum[reference];
    total.pulls += count.pulls;
    total.last_ms = std::max(total.last_ms, count.last_ms);
  }
}

bool same_counts(const catalog::PullCounts& a, const catalog::PullCounts& b) {
  return std::ranges::equal(a, b, [](const auto& x, const auto& y) {
    return x.first == y.first && x.second.pulls == y.second.pulls && x.second.last_ms == y.second.last_ms;
  });
}

}  // namespace

Result<PullLedger> PullLedger::refreshed(catalog::Snapshot& view) const {
  HANSA_TRY(const auto records, view.range(pull_batch_keys, "", max_unmerged_batches));
  PullLedger ledger;
  for (const meta::KeyValue& record : records) ledger.batches_ += fmt::format("{} {} ", record.key, record.mod);
  if (ledger.batches_ == batches_) return *this;
  Sums sums;
  for (const meta::KeyValue& record : records) {
    const auto batch = catalog::decode_pull_batch(record.value);
    if (!batch) continue;  // A newer version wrote it.
    for (const auto& [repository, counts] : batch->repositories) add_counts(sums[repository], counts);
  }
  ledger.unmerged_ = std::make_shared<Sums>(std::move(sums));
  return ledger;
}

Result<catalog::PullCounts> PullLedger::pulls_of(catalog::Snapshot& view, const oci::RepositoryName& repository) const {
  HANSA_TRY(auto stats, view.stats(repository));
  catalog::PullCounts pulls;
  if (stats) pulls = std::move(stats->record.entries);
  if (const auto found = unmerged_->find(repository.text()); found != unmerged_->end())
    add_counts(pulls, found->second);
  return pulls;
}

void PullLedger::add_changed(const PullLedger& earlier, std::set<std::string>& repositories) const {
  if (unmerged_ == earlier.unmerged_) return;
  for (const auto& [repository, counts] : *unmerged_) {
    const auto before = earlier.unmerged_->find(repository);
    if (before == earlier.unmerged_->end() || !same_counts(before->second, counts)) repositories.insert(repository);
  }
  for (const auto& [repository, counts] : *earlier.unmerged_) {
    if (!unmerged_->contains(repository)) repositories.insert(repository);
  }
}

}  // namespace hansa::search
