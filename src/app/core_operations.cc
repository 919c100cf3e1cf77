#include "app/core_operations.h"

#include "host/admin/operations.h"
#include "host/api/operations.h"

namespace hansa::cli {

void add_core_operations(api::OpenApi& document) {
  document.add(operations::check_live, operations::check_ready, operations::check_started, operations::scrape_metrics,
               operations::cluster_status, operations::issue_token);
  document.add(operations::collect_garbage, operations::undo_collection, operations::scrub, operations::may_stop,
               operations::run_cluster_operation, operations::create_join_url, operations::get_read_only,
               operations::start_read_only, operations::end_read_only, operations::list_routes, operations::show_record,
               operations::fixed_keys);
}

}  // namespace hansa::cli
