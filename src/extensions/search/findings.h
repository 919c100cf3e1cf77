// Filters, sorts and pages the vulnerabilities of an image by zot's rules.
#pragma once

#include "extensions/scan/results/report.h"
#include "extensions/search/budget.h"
#include "extensions/search/search.h"

namespace hansa::search {

// Selects from the findings of `report` whose ids `known` lacks. Ignores the images that `query` names. Fails like
// `budget`.
Result<Findings> select_findings(const scan::Report& report, const scan::Report& known, const FindingQuery& query,
                                 Budget& budget);

}  // namespace hansa::search
