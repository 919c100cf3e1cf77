// What the parts of the delivery share: the sinks, their dependencies and their counters.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/io/task.h"
#include "base/log.h"
#include "base/oci/digest.h"
#include "base/oci/name.h"
#include "base/result.h"
#include "catalog/catalog.h"
#include "extensions/events/backlog.h"
#include "extensions/events/cloud_event.h"
#include "extensions/events/settings.h"
#include "store/meta/store.h"

namespace hansa::events {

// A Sink delivers events to one receiver.
//
// Thread safety: one task at a time may call send().
class Sink {
 public:
  virtual ~Sink() = default;
  // Makes one attempt, and succeeds once the receiver has confirmed the event. ErrorCode::too_large and
  // ErrorCode::unsupported mean that the receiver refuses this event but may accept others. After any other error the
  // caller should try again. A message contains no secret.
  virtual io::Task<Result<void>> send(CloudEvent event) = 0;
};

// The work of this node for one sink. The numbers count events since the start of the process, except as noted.
struct SinkStatistics {
  std::atomic<std::uint64_t> delivered = 0;
  std::atomic<std::uint64_t> failures = 0;         // Attempts.
  std::atomic<std::uint64_t> refused = 0;          // Dropped because the receiver did not accept them.
  std::atomic<std::uint64_t> overflowed = 0;       // Dropped because the outbox was full.
  std::atomic<std::uint64_t> unreadable = 0;       // Records that were dropped because they could not be decoded.
  std::atomic<std::uint64_t> pending = 0;          // Now. Like the next one, it is 0 unless this node is the leader.
  std::atomic<std::uint64_t> pending_seconds = 0;  // The age of the oldest pending event.
};

struct Statistics {
  std::atomic<bool> leader = false;
  std::array<SinkStatistics, max_sinks> sinks;  // In the order of the configuration.
};

struct NamedSink {
  std::string id;  // SinkSettings::id.
  Sink& sink;
  EventFilter filter = {};
};

// The referenced objects must outlive the delivery.
struct DeliveryPorts {
  meta::MetadataStore& store;
  catalog::Catalog& catalog;
  Logger& log;
  Statistics& statistics;
  // Returns the stored body of a manifest with this size in bytes.
  std::function<io::Task<Result<std::string>>(oci::RepositoryName, oci::Digest, std::uint64_t)> read_manifest;
  std::vector<NamedSink> sinks;  // From 1 to max_sinks.
  Producer producer = {};
  OutboxLimits limits = {};
};

}  // namespace hansa::events
