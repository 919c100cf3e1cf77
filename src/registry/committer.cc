#include "registry/committer.h"

#include <utility>

#include "registry/registry.h"

namespace hansa::registry {
namespace {

constexpr int max_commit_attempts = 5;

}  // namespace

io::Task<Result<std::vector<catalog::ReplicaReceipt>>> Committer::collect_receipts(StoredBlob stored) {
  blob::DurabilityReceipt& local = stored.local_receipt;
  if (writer_ != nullptr) {
    co_return co_await writer_->replicate(std::move(stored.digest), stored.size, std::move(local),
                                          std::move(stored.relay_receipt));
  }
  co_return std::vector<catalog::ReplicaReceipt>{
      {.node = std::move(local.node), .disk = std::move(local.disk), .tick = local.tick}};
}

io::Task<Result<void>> Committer::commit(StoredBlob stored, PlannerFactory make_planner, catalog::Weight weight) {
  for (int attempt = 0; attempt < max_commit_attempts; ++attempt) {
    HANSA_CO_TRY(const auto receipts, co_await collect_receipts(stored));
    auto submitted = co_await catalog_.submit(make_planner(receipts), weight);
    if (submitted) co_return Result<void>{};
    if (submitted.error().code != ErrorCode::conflict) co_return submitted.error();
    auto renewed = co_await blobs_.renew_receipt(stored.digest);
    if (!renewed && renewed.error().code == ErrorCode::not_found) {
      // Two GC ticks have passed since the fsync. Nothing referenced the blob yet, so the sweep removed it.
      co_return make_error(
          ErrorCode::unavailable, Subject::blob,
          "the push of " + stored.digest.text() + " took so long that its data was garbage-collected; retry the push");
    }
    if (!renewed) co_return renewed.error();
    stored.local_receipt = std::move(*renewed);
    stored.relay_receipt.reset();
  }
  co_return make_error(ErrorCode::unavailable, "push not committed: replica acknowledgements expired " +
                                                   std::to_string(max_commit_attempts) + " times; retry the push");
}

io::Task<Result<void>> Committer::link(oci::RepositoryName repository, StoredBlob stored) {
  PlannerFactory make_planner = [repository, digest = stored.digest, size = stored.size](
                                    const std::vector<catalog::ReplicaReceipt>& receipts) -> catalog::Planner {
    catalog::LinkUpload upload{.repository = repository, .digest = digest, .size = size, .receipts = receipts};
    return [upload = std::move(upload)](const catalog::Planning& planning) { return plan_link(planning, upload); };
  };
  co_return co_await commit(std::move(stored), std::move(make_planner), catalog::Weight::predictable);
}

}  // namespace hansa::registry
