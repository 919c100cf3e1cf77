// The JSON form of a round, which the status and the stored record share. Private to the module.
#pragma once

#include "base/json_fields.h"
#include "extensions/mirror/periodic/report.h"

namespace hansa::mirror::periodic {

void for_fields(Is<RoundSummary> auto& round, auto field) {
  field("startedMs", round.started_ms);
  field("finishedMs", round.finished_ms);
  field("repositories", round.tally.repositories);
  field("copied", round.tally.copied);
  field("unchanged", round.tally.unchanged);
  field("skipped", round.tally.skipped);
  field("failed", round.tally.failed);
  field("fetchedBytes", round.tally.fetched_bytes);
  field("retry", round.tally.retry);
  field("errors", round.tally.errors);
}

}  // namespace hansa::mirror::periodic
