// A background job as the cluster status shows it. See base/answer.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct JobResult {
  std::int64_t age_seconds = 0;
  std::string error = {};
};
void for_fields(Is<JobResult> auto& self, auto field) {
  field("age_seconds", self.age_seconds);
  field("error", self.error, {"Empty after a success."});
}

struct Job {
  std::string name = {};
  std::string instance = {};
  double period_seconds = 0;
  bool led = false;
  std::vector<std::string> modes = {};
  std::string state = {};
  std::optional<JobResult> last_result = {};
  std::optional<std::int64_t> last_success_age_seconds = {};
};
void for_fields(Is<Job> auto& self, auto field) {
  field("name", self.name);
  field("instance", self.instance, {"The rule or the store if the job runs once for each, or empty."});
  field("period_seconds", self.period_seconds, {"The usual pause between two rounds, or 0 if it is off."});
  field("led", self.led, {"One member does the shared part of the work."});
  field("modes", self.modes);
  field("state", self.state, {.choices = "off idle running elsewhere stopped waiting"});
  field("last_result", self.last_result);
  field.sparse("last_success_age_seconds", self.last_success_age_seconds,
               {"Absent if the job has never succeeded on this node."});
}

}  // namespace hansa::answers
