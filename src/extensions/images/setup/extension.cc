// Connects the actions on images to the routes and the command line.
#include "host/server/extension.h"

#include <algorithm>

#include "extensions/images/deleted_children.h"
#include "extensions/images/routes.h"
#include "extensions/images/setup/commands.h"

namespace hansa::server {
namespace {

class ImagesExtension final : public Extension {
 public:
  explicit ImagesExtension(Host& host) : host_(host) {}

  Result<void> start(const config::Config&, Endpoints& endpoints) override {
    const node::Components& parts = host_.node.components();
    parts.hooks.add(deleted_children_);
    const images::Ports ports{host_.node.catalog(), parts.hooks, host_.services.get<history::Service*>(),
                              parts.maintenance};
    std::ranges::move(images::routes(ports), std::back_inserter(endpoints.routes));
    return {};
  }

 private:
  Host& host_;
  images::DeletedChildren deleted_children_;
};

}  // namespace

extern const ExtensionType images_extension{.make = make_extension<ImagesExtension>,
                                            .add_commands = cli::add_images_commands};

}  // namespace hansa::server
