// Selects the implementation of Node for a deployment.
#include <memory>
#include <utility>

#include "host/node/bucket/bucket_node.h"
#include "host/node/disk_node.h"

namespace hansa::node {

io::Task<Result<std::unique_ptr<Node>>> Node::start(Ports ports, Options options) {
  std::unique_ptr<NodeBase> node;
  if (options.bucket) {
    node = std::make_unique<BucketNode>(std::move(ports), std::move(options));
  } else {
    node = std::make_unique<DiskNode>(std::move(ports), std::move(options));
  }
  if (auto opened = co_await node->open(); !opened) {
    co_await node->stop();
    co_return opened.error();
  }
  co_return std::unique_ptr<Node>(std::move(node));
}

}  // namespace hansa::node
