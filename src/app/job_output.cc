#include "app/job_output.h"

#include <fmt/core.h>

#include <string>

#include "catalog/mode.h"
#include "host/cli/output.h"

namespace hansa::cli {
namespace {

std::string job_name(const Json& job) {
  const std::string instance = json_string(job, "instance");
  return json_string(job, "name") + (instance.empty() ? "" : "/" + instance);
}

std::string job_period(const Json& job) {
  const Json& period = json_member(job, "period_seconds");
  if (!period.is_number()) return "-";
  const double seconds = period.get<double>();
  return seconds < 1 ? fmt::format("{:.0f} ms", seconds * 1000) : seconds_cell(static_cast<std::uint32_t>(seconds));
}

std::string job_result(const Json& job) {
  const Json& result = json_member(job, "last_result");
  if (result.is_null()) return "-";
  const std::string age = seconds_cell(json_member(result, "age_seconds"));
  const std::string error = json_string(result, "error");
  return error.empty() ? fmt::format("succeeded {} ago", age) : fmt::format("failed {} ago: {}", age, error);
}

}  // namespace

void print_jobs(const Json& status) {
  Rows rows{{"JOB", "PERIOD", "MEMBERS", "MODES", "STATE", "LAST RESULT"}};
  for (const Json& job : json_member(status, "jobs")) {
    if (json_string(job, "state") == "off") continue;
    const Json& modes = json_member(job, "modes");
    rows.push_back({job_name(job), job_period(job), json_flag(job, "led") ? "one leads" : "each",
                    modes == Json(catalog::modes::all.names()) ? "all" : plain_cell(modes), json_string(job, "state"),
                    job_result(job)});
  }
  print_line(format_rows(rows));
}

void print_failed_jobs(const Json& status) {
  for (const Json& job : json_member(status, "jobs")) {
    if (json_string(job, "state") == "stopped" || json_string(json_member(job, "last_result"), "error").empty())
      continue;
    print_line(fmt::format("job: {} {}", job_name(job), job_result(job)));
  }
}

}  // namespace hansa::cli
