// A Sink delivers events to one receiver.
//
// Thread safety: one task at a time may call send().
#pragma once

#include "base/io/task.h"
#include "base/result.h"
#include "extensions/events/cloud_event.h"

namespace hansa::events {

class Sink {
 public:
  virtual ~Sink() = default;
  // Makes one attempt, and succeeds once the receiver has confirmed the event. ErrorCode::too_large and
  // ErrorCode::unsupported mean that the receiver refuses this event but may accept others. After any other error the
  // caller should try again. A message contains no secret.
  virtual io::Task<Result<void>> send(CloudEvent event) = 0;
};

}  // namespace hansa::events
