#include "catalog/query/pulls.h"

#include "catalog/records/key_names.h"

namespace hansa::catalog {
namespace {

Result<PullCounts> with_unfolded_pulls(Snapshot& view, const oci::RepositoryName& name, PullCounts pulls) {
  const auto add_batch = [&](const meta::KeyValue& stored) -> Result<void> {
    // A collection asks for each repository in turn, and must not decode all batches each time.
    if (!stored.value.contains(name.text())) return {};
    HANSA_TRY(const PullBatchRecord batch, decode<PullBatchRecord>(stored.value));
    const auto found = batch.repositories.find(name.text());
    if (found != batch.repositories.end()) merge_pulls(pulls, found->second);
    return {};
  };
  HANSA_RETURN_IF_ERROR(for_each_value(view, key_name::pull_batch, add_batch));
  return pulls;
}

}  // namespace

Result<PullCounts> folded_pulls(Snapshot& view, const oci::RepositoryName& name) {
  PullCounts pulls;
  const auto add_page = [&pulls](const meta::KeyValue&, const PullPageRecord& page) -> Result<void> {
    merge_pulls(pulls, page.entries);
    return {};
  };
  HANSA_RETURN_IF_ERROR(for_each_record<PullPageRecord>(view, pull_pages_of(name), add_page));
  return pulls;
}

Result<PullCounts> unfolded_pulls(Snapshot& view, const oci::RepositoryName& name) {
  return with_unfolded_pulls(view, name, {});
}

Result<PullCounts> committed_pulls(Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(PullCounts pulls, folded_pulls(view, name));
  return with_unfolded_pulls(view, name, std::move(pulls));
}

}  // namespace hansa::catalog
