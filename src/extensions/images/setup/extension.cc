// Connects the actions on images to the routes and the command line.
#include "host/server/extension.h"

#include <algorithm>

#include "extensions/images/deleted_children.h"
#include "extensions/images/index_depth.h"
#include "extensions/images/operations.h"
#include "extensions/images/routes.h"
#include "extensions/images/setup/commands.h"
#include "host/api/admin/openapi.h"
#include "registry/maintenance/retention/retention_waits.h"

namespace hansa::server {
namespace {

class ImagesExtension final : public Extension {
 public:
  explicit ImagesExtension(Host& host) : host_(host) {}

  Result<void> start(const config::Config&, Endpoints& endpoints) override {
    const node::Components& parts = host_.node.components();
    parts.hooks.add(deleted_children_);
    parts.hooks.add(index_depth_);
    const images::Ports ports{host_.node.catalog(), parts.hooks, host_.services.get<history::Service*>(),
                              parts.maintenance, *host_.services.get<policy::PullPolicy*>()};
    std::ranges::move(images::routes(ports), std::back_inserter(endpoints.routes));
    inner_status_ = std::exchange(endpoints.status, [this] { return cluster_status(); });
    return {};
  }

 private:
  io::Task<Result<answers::ClusterStatus>> cluster_status() const {
    HANSA_CO_TRY(answers::ClusterStatus shown, co_await inner_status_());
    const auto waits = host_.node.catalog().read(maintenance::describe_retention_waits, "");
    if (waits) shown.retention_waits = *waits;
    co_return shown;
  }

  Host& host_;
  decltype(Endpoints::status) inner_status_;
  images::DeletedChildren deleted_children_;
  images::IndexDepth index_depth_;
};

void add_images_operations(api::OpenApi& document) {
  document.add(operations::describe_tags, operations::copy_image, operations::review_push_order,
               operations::delete_images);
}

}  // namespace

extern const ExtensionType images_extension{.make = make_extension<ImagesExtension>,
                                            .add_commands = cli::add_images_commands,
                                            .add_operations = add_images_operations};

}  // namespace hansa::server
