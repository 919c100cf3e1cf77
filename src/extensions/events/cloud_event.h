// Turns the records of the outbox into CloudEvents 1.0, with the attributes and the data that zot sends.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "extensions/events/records.h"
#include "extensions/events/settings.h"

namespace hansa::events {

inline constexpr std::string_view cloud_events_version = "1.0";
inline constexpr std::string_view data_content_type = "application/json";

struct CloudEvent {
  std::string id;  // A UUID that is the same at every delivery of this event.
  std::string source;
  std::string type;
  std::string time;  // RFC 3339, in UTC.
  std::string data;  // A JSON object.
};

// Returns one event of `record`. REQUIRES: index < record.count_events().
CloudEvent make_event(const Record& record, std::size_t index, const Producer& producer);

// Returns the event as one JSON object (CloudEvents JSON Event Format, section 3).
std::string format_structured(const CloudEvent& event);

}  // namespace hansa::events
