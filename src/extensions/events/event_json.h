// The JSON forms that the stored records and the events share. Private to this module.
#pragma once

#include <nlohmann/json.hpp>

#include "extensions/events/recorder.h"

namespace hansa::events {

inline nlohmann::json summary_json(const ScanSummary& summary) {
  return {{"count", summary.count},
          {"fixableCount", summary.fixable},
          {"unknownCount", summary.unknown},
          {"lowCount", summary.low},
          {"mediumCount", summary.medium},
          {"highCount", summary.high},
          {"criticalCount", summary.critical},
          {"maxSeverity", summary.max_severity}};
}

// Adds the members `actor` and `request` to `object`, as far as they are known.
inline void add_cause(nlohmann::json& object, const Cause& cause) {
  if (!cause.actor.empty()) object["actor"] = {{"name", cause.actor}};
  if (cause.method.empty()) return;
  object["request"] = {{"addr", cause.address}, {"method", cause.method}, {"useragent", cause.user_agent}};
}

}  // namespace hansa::events
