#include "catalog/query/record_reads.h"

namespace hansa::catalog {

Result<bool> has_record(meta::Snapshot& view, std::string_view key) {
  HANSA_TRY(const auto found, view.get(key));
  return found != nullptr;
}

Result<bool> has_records(meta::Snapshot& view, std::string_view prefix) {
  HANSA_TRY(const auto first, view.range(prefix, {}, 1));
  return !first.empty();
}

Result<std::vector<meta::KeyValue>> RecordScan::next(meta::Snapshot& view) {
  HANSA_TRY(auto page, view.range(prefix_, after_, page_size_));
  done_ = page.size() < page_size_;
  if (!page.empty()) after_ = page.back().key;
  return page;
}

Result<void> for_each_value(meta::Snapshot& view, std::string_view prefix,
                            const std::function<Result<void>(const meta::KeyValue&)>& visit) {
  for (RecordScan pages(prefix); !pages.done();) {
    HANSA_TRY(const auto page, pages.next(view));
    for (const meta::KeyValue& stored : page) HANSA_RETURN_IF_ERROR(visit(stored));
  }
  return {};
}

}  // namespace hansa::catalog
