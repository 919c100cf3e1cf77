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
  field("error", self.error);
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
  field("instance", self.instance);
  field("period_seconds", self.period_seconds);
  field("led", self.led);
  field("modes", self.modes);
  field("state", self.state);
  field("last_result", self.last_result);
  field.sparse("last_success_age_seconds", self.last_success_age_seconds);
}

}  // namespace hansa::answers
