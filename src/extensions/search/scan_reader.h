// ScanReader reads the state of scans for the items of a result. The state comes from the catalog, by the same rule as
// for pull policies. The caller has checked the permission. The methods fail with the errors of ReportRows and Budget,
// and with ErrorCode::unavailable if the catalog cannot be read.
//
// Thread safety: not thread-safe. The methods block. The arguments of the constructor must outlive the object.
#pragma once

#include <string>
#include <vector>

#include "catalog/catalog.h"
#include "extensions/scan/results/status.h"
#include "extensions/search/report_rows.h"
#include "extensions/search/results.h"

namespace hansa::search {

class ScanReader {
 public:
  ScanReader(catalog::Catalog& catalog, ReportRows& reports, Budget& budget)
      : catalog_(catalog), reports_(reports), budget_(budget) {}

  // Sets Image::scan, and Manifest::scan for each of its manifests.
  Result<void> add_scans(Image& image);
  // Returns the distinct reports of an image or an index. Fails with ErrorCode::unavailable unless it is scanned.
  Result<std::vector<scan::Content>> reports_of(const std::string& repository, const std::string& digest);

 private:
  Result<scan::Status> status(const std::string& repository, const std::string& digest);

  catalog::Catalog& catalog_;
  ReportRows& reports_;
  Budget& budget_;
};

}  // namespace hansa::search
