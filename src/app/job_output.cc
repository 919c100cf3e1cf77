#include "app/job_output.h"

#include <fmt/core.h>

#include <string>

#include "catalog/mode.h"
#include "host/cli/output.h"

namespace hansa::cli {
namespace {

std::string job_name(const answers::Job& job) {
  return job.instance.empty() ? job.name : job.name + "/" + job.instance;
}

std::string job_period(const answers::Job& job) {
  const double seconds = job.period_seconds;
  return seconds < 1 ? fmt::format("{:.0f} ms", seconds * 1000) : seconds_cell(static_cast<std::uint32_t>(seconds));
}

std::string job_result(const answers::Job& job) {
  if (!job.last_result) return "-";
  const std::string age = seconds_cell(job.last_result->age_seconds);
  const std::string& error = job.last_result->error;
  return error.empty() ? fmt::format("succeeded {} ago", age) : fmt::format("failed {} ago: {}", age, error);
}

}  // namespace

void print_jobs(const answers::ClusterStatus& status) {
  Rows rows{{"JOB", "PERIOD", "MEMBERS", "MODES", "STATE", "LAST SUCCESS", "LAST RESULT"}};
  for (const answers::Job& job : status.jobs) {
    if (job.state == "off") continue;
    rows.push_back({job_name(job), job_period(job), job.led ? "one leads" : "each",
                    job.modes == catalog::modes::all.names() ? "all" : plain_cell(job.modes), job.state,
                    job.last_success_age_seconds ? seconds_cell(*job.last_success_age_seconds) + " ago" : "-",
                    job_result(job)});
  }
  print_line(format_rows(rows));
}

void print_failed_jobs(const answers::ClusterStatus& status) {
  for (const answers::Job& job : status.jobs) {
    if (job.state == "stopped" || !job.last_result || job.last_result->error.empty()) continue;
    print_line(fmt::format("job: {} {}", job_name(job), job_result(job)));
  }
}

}  // namespace hansa::cli
