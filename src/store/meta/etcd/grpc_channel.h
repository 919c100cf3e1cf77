// Implements Channel and MaintenanceChannel over gRPC. This layer only converts between structs and protobuf messages,
// and classifies errors by whether the request can have been proposed to Raft (see channel.h).
//
// One thread polls the completion queue for all channels of a GrpcRuntime and posts each result to the executor of the
// waiting task. Channels share ownership of that queue. No call may be in progress when the last owner is destroyed.
#pragma once

#include <memory>

#include "store/meta/etcd/channel.h"

namespace hansa::meta::etcd {

class GrpcRuntime {
 public:
  GrpcRuntime();
  ~GrpcRuntime();
  GrpcRuntime(const GrpcRuntime&) = delete;
  GrpcRuntime& operator=(const GrpcRuntime&) = delete;

  // The returned factories fail with ErrorCode::invalid if the endpoint or a certificate file is unusable.
  ChannelFactory channels();
  MaintenanceFactory maintenance();

  struct Pump;

 private:
  std::shared_ptr<Pump> pump_;
};

}  // namespace hansa::meta::etcd
