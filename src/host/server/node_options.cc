#include "host/server/node_options.h"

#include <cstdlib>

#include "host/node/reserve.h"
#include "host/server/data_directory.h"

namespace hansa::server {
namespace {

maintenance::StoreOptions collection_of(const config::StoreSettings& store) {
  return {.collect = store.gc,
          .grace = store.gc_delay,
          .interval = store.gc_interval,
          .untagged_grace = store.retention.delay,
          .retention = store.retention.rules,
          .window = store.gc_window};
}

}  // namespace

Result<node::Options> node_options(const config::Config& config, const SystemPorts* server) {
  node::Options options;
  options.root = node_directory(config);
  options.gc = collection_of(config.storage);
  for (const config::SubPath& path : config.storage.sub_paths) options.sub_paths[path.route] = collection_of(path);
  options.verify_every = config.storage.verify_every;
  options.scrub_interval = config.scrub_interval.value_or(io::Duration::zero());
  options.reserve = node::default_reserve;
  options.displaced = [] { std::_Exit(EXIT_FAILURE); };
  for (const ExtensionType* type : extension_types()) {
    if (type->configure_node != nullptr) HANSA_RETURN_IF_ERROR(type->configure_node(config, server, options));
  }
  return options;
}

}  // namespace hansa::server
