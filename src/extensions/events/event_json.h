// The JSON forms that the stored records and the events share. Private to this module.
#pragma once

#include "base/json_fields.h"
#include "extensions/events/recorder.h"

namespace hansa::events {

void for_fields(Is<ScanSummary> auto& summary, auto field) {
  field("count", summary.count);
  field("fixableCount", summary.fixable);
  field("unknownCount", summary.unknown);
  field("lowCount", summary.low);
  field("mediumCount", summary.medium);
  field("highCount", summary.high);
  field("criticalCount", summary.critical);
  field("maxSeverity", summary.max_severity);
}

// Adds the members `actor` and `request` to `object`, as far as they are known.
inline void add_cause(Json& object, const Cause& cause) {
  if (!cause.actor.empty()) object["actor"] = {{"name", cause.actor}};
  if (cause.method.empty()) return;
  object["request"] = {{"addr", cause.address}, {"method", cause.method}, {"useragent", cause.user_agent}};
}

}  // namespace hansa::events
