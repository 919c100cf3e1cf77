// The streaming gRPC calls: watches and lease renewal. Private to this module.
#pragma once

#include <memory>
#include <string>

#include "store/meta/etcd/grpc_pump.h"

namespace hansa::meta::etcd {

// Opens a stream and requests the watch. The server accepts or rejects it in the first replies.
io::Task<Result<std::unique_ptr<Watch>>> open_watch(std::shared_ptr<GrpcConnection> connection, std::string key,
                                                    std::string end, Revision from);

// Renews the lease with one request and response, and returns its TTL. Retries once with a new token if the server
// rejects the token.
io::Task<Result<io::Duration>> authenticated_keep_alive(std::shared_ptr<GrpcConnection> connection, LeaseId lease,
                                                        Deadline deadline);

}  // namespace hansa::meta::etcd
