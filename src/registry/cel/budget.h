// Counts the work of one evaluation against max_cost.
#pragma once

#include <cstddef>

#include "base/result.h"
#include "registry/cel/expression.h"

namespace hansa::cel {

class Budget {
 public:
  static constexpr std::size_t bytes_per_unit = 16;

  // Fails with ErrorCode::too_large if the budget does not suffice. All later calls then fail too.
  Result<void> spend(std::size_t units) {
    spent_ += units;
    if (spent_ <= max_cost) return {};
    return make_error(ErrorCode::too_large, "the expression needs too much work for this input");
  }
  Result<void> spend_on_text(std::size_t bytes) { return spend(bytes / bytes_per_unit); }

 private:
  std::size_t spent_ = 0;
};

}  // namespace hansa::cel
