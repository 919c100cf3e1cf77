#include "app/core_operations.h"

namespace hansa::cli {

void add_core_operations(api::OpenApi& document) {
  document.add();
}

}  // namespace hansa::cli
