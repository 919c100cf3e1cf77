#include "extensions/images/guessed_order.h"

#include <fmt/core.h>

#include <map>
#include <set>

#include "base/io/wait.h"
#include "catalog/records/push_order.h"
#include "registry/maintenance/retention/retention_scan.h"
#include "registry/maintenance/retention/retention_waits.h"

namespace hansa::images {
namespace {

constexpr std::size_t preview_code_digits = 12;
constexpr std::size_t confirmed_tags_per_commit = catalog::max_sweep_records / 2;

struct GuessedOrder {
  std::vector<catalog::ExpiringTag> guessed;
  std::set<oci::Tag> removed;  // After a confirmation.
  std::uint64_t undated = 0;
};

// Counts the tags that have no build date, or that of another image. Retention can order them only by their names.
Result<std::uint64_t> count_undated(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                    const std::vector<catalog::ExpiringTag>& tags) {
  std::map<std::int64_t, std::multiset<oci::Digest>> by_date;
  for (const catalog::ExpiringTag& one : tags) {
    HANSA_TRY(const auto stored, catalog.read(&catalog::Snapshot::tag_record, name, one.tag));
    if (stored) by_date[catalog::push_time_of(stored->record).wall_ms].insert(stored->record.digest);
  }
  std::uint64_t undated = 0;
  for (const auto& [date, digests] : by_date) {
    if (date == 0 || *digests.begin() != *digests.rbegin()) undated += digests.size();
  }
  return undated;
}

Result<GuessedOrder> read_guessed_order(catalog::Catalog& catalog, const maintenance::Options& options,
                                        const oci::RepositoryName& name) {
  HANSA_TRY(const auto state, catalog.read(&catalog::Snapshot::repository_state, name));
  if (!state) return make_error(ErrorCode::not_found, Subject::repository, "there is no repository " + name.text());
  GuessedOrder order;
  HANSA_TRY(order.guessed, maintenance::guessed_tags(catalog, name));
  HANSA_TRY(order.undated, count_undated(catalog, name, order.guessed));
  HANSA_TRY(const auto retention, options.retention_of(name));
  if (!retention.policy) return order;
  HANSA_TRY(const auto expiring, maintenance::expiring_tags(catalog, name, *retention.policy, options.of(name).grace));
  for (const maintenance::Expiring& one : expiring) {
    if (!options.is_immutable || !options.is_immutable(name, one.tag.tag, one.digest))
      order.removed.insert(one.tag.tag);
  }
  return order;
}

answers::PushOrder preview_of(const GuessedOrder& order) {
  answers::PushOrder preview;
  std::string state;
  std::size_t removed = 0;
  for (const catalog::ExpiringTag& one : order.guessed) {
    const bool is_removed = order.removed.contains(one.tag);
    removed += is_removed ? 1 : 0;
    auto& list = is_removed ? preview.removed_tags : preview.kept_tags;
    if (list.size() < max_previewed_guesses) list.push_back(one.tag.text());
    state += fmt::format("{} {} {}\n", one.tag.text(), one.mod, is_removed);
  }
  preview.removed = removed;
  preview.undated = order.undated;
  preview.kept = order.guessed.size() - removed;
  preview.code = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(state)).hex().substr(0, preview_code_digits);
  return preview;
}

}  // namespace

io::Task<Result<answers::PushOrder>> review_guessed_order(catalog::Catalog& catalog,
                                                          const maintenance::Options& options, oci::RepositoryName name,
                                                          std::string confirmed_code) {
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  const auto read = [&] { return read_guessed_order(catalog, options, name); };
  HANSA_CO_TRY(const GuessedOrder order, co_await io::blocking(io::Pool::query, read));
  answers::PushOrder preview = co_await io::blocking(io::Pool::query, [&order] { return preview_of(order); });
  preview.confirmed = !confirmed_code.empty();
  if (confirmed_code.empty()) co_return preview;
  if (confirmed_code != preview.code) {
    co_return make_error(ErrorCode::wrong_state, Subject::request,
                         "the preview has changed, so nothing was confirmed; get a new code from `hansa "
                         "repositories order " +
                             name.text() + "`");
  }
  for (std::span rest(order.guessed); !rest.empty();) {
    const auto some = rest.first(std::min(rest.size(), confirmed_tags_per_commit));
    rest = rest.subspan(some.size());
    const auto plan = [&](const catalog::Planning& planning) { return plan_confirm_push_times(planning, name, some); };
    HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(plan, catalog::Weight::heavy));
  }
  HANSA_CO_RETURN_IF_ERROR(co_await maintenance::record_retention_wait(catalog, name, false));
  co_return preview;
}

}  // namespace hansa::images
