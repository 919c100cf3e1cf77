// The records of the outbox in the metadata store. Other modules ignore them.
//
//   event/<operation id>   The events of one commit. The create revisions of these records give their order.
//   event-progress         For each sink, the last record that it has received.
//
// The decode functions fail with ErrorCode::corrupt if a value is malformed or has a newer format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "base/result.h"
#include "catalog/records/key_names.h"
#include "extensions/events/filter.h"
#include "extensions/events/recorder.h"
#include "store/meta/store.h"

namespace hansa::events {

inline constexpr std::string_view record_prefix = catalog::key_name::event;
inline constexpr std::string_view progress_key = catalog::key_name::event_progress;

enum class Kind : std::uint8_t { updated, deleted, lint_failed, scanned };
// Returns the end of the CloudEvents type, such as "image.updated". Records store the same text.
std::string_view to_string(Kind kind);

// Stands for one event per reference. If `created` is set, `repository.created` precedes them.
struct Record {
  std::string operation;
  Kind kind = Kind::updated;
  io::WallTime time = {};
  bool created = false;
  std::string repository;
  std::vector<std::string> references;
  std::string digest;
  std::string media_type;
  std::string manifest;  // The body, if the event carries one and it is small.
  // If it is not 0, the body is too large for the record, and the blob plane has it with this size in bytes.
  std::uint64_t stored_size = 0;
  ScanSummary summary;  // Only for Kind::scanned.
  Cause cause;

  std::size_t count_events() const { return references.size() + (created ? 1 : 0); }
  std::size_t count_events(const EventFilter& filter) const;
  // Returns an element of event_types. REQUIRES: index < count_events().
  std::string_view type_of(std::size_t index) const;
  bool operator==(const Record&) const = default;
};

// The place of a record in the outbox.
struct Position {
  meta::Revision revision = 0;
  std::string key;
  auto operator<=>(const Position&) const = default;
};

using Progress = std::map<std::string, Position>;  // By SinkSettings::id.

// Returns the put that stores `record`. Invalid UTF-8 is replaced.
meta::Put encode_record(const Record& record);
Result<Record> decode_record(std::string_view value);
meta::Put encode_progress(const Progress& progress, std::string_view operation);
Result<Progress> decode_progress(std::string_view value);

}  // namespace hansa::events
