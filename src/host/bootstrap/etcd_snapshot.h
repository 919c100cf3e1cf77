// Implements `hansa metadata snapshot`. The command asks etcd and writes the file itself, because a path may lead
// elsewhere for the server, as /tmp does under systemd's PrivateTmp=.
#pragma once

#include <functional>
#include <string>

#include "base/result.h"
#include "host/config/config.h"
#include "host/node/node.h"

namespace hansa::bootstrap {

// Writes a snapshot of the cluster's etcd to the absolute path `file` and to `file`.json, and returns a sentence for
// the operator. Blocks, so it must not run on the executor. Fails with ErrorCode::cancelled once `stop` returns true.
Result<std::string> save_etcd_snapshot(const node::Ports& ports, const config::Config& config, const std::string& file,
                                       const std::function<bool()>& stop);

}  // namespace hansa::bootstrap
